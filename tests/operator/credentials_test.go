package operator

import (
	"fmt"
	"slices"
	"testing"
)

func TestTailnet(t *testing.T) {
	apply(t, fmt.Sprintf(`
apiVersion: v1
kind: Secret
metadata: {name: second, namespace: %s}
stringData: {client_id: %q, client_secret: %q}`, namespace, credentials.ID, credentials.Secret), `
apiVersion: tailscale.com/v1alpha1
kind: Tailnet
metadata: {name: second}
spec: {loginUrl: "`+serverURL+`", credentials: {secretName: second}}`)
	expectCondition(t, "tailnet/second", "TailnetReady")
}

func TestWorkloadIdentity(t *testing.T) {
	expectNothingLeft(t)
	kubectl(t, "create", "clusterrolebinding", "discovery", "--clusterrole=system:service-account-issuer-discovery",
		"--group=system:unauthenticated")
	cli(t, "settings", "set", "outbound.allowed_networks", "127.0.0.1/32")
	arguments := guideArguments("quorumscale federated-identities create")
	arguments[slices.Index(arguments, "--issuer")+1] = "https://127.0.0.1:6443"
	var identity struct{ ID, Audience string }
	must(t, tailnet.cliJSON(&identity, arguments...))
	must(t, helmUpgrade("oauth.clientId="+identity.ID, "oauth.audience="+identity.Audience))
	defer func() { must(t, useOAuthClient()) }()

	wiki := guideBlock("tailscale.com/hostname: wiki")
	apply(t, wiki)
	expectProxy(t, "http://"+dnsName("wiki"), "ts-wiki-")
	remove(t, wiki)
}
