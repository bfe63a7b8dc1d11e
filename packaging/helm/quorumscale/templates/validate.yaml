{{- include "quorumscale.validate" . }}
