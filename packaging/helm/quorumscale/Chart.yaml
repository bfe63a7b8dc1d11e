apiVersion: v2
name: quorumscale
description: A highly available Tailscale control server
type: application
# tools/package/helm sets both versions to the server's.
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.27.0-0"
keywords: [tailscale, headscale, vpn, raft]
annotations:
  artifacthub.io/license: BSD-3-Clause
