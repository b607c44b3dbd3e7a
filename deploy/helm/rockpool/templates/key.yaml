{{- include "rockpool.defaults" . -}}
{{- if not (or .Values.security.keySecretName (include "rockpool.keepsKeyWithTls" .)) }}
{{- $key := randBytes 32 | sha256sum | printf "%s\n" | b64enc }}
{{- /* A TLS Secret may have the key that has sealed the credentials in the journals. */}}
{{- range list "rockpool.tlsSecret" "rockpool.keySecret" }}
{{- $key = lookup "v1" "Secret" $.Release.Namespace (include . $) | dig "data" "secrets.key" $key }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "rockpool.keySecret" . }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
  # The journals outlast the release, and the key decrypts the credentials in them.
  annotations: {helm.sh/resource-policy: keep}
# Without access to the cluster, each rendering has another key, which must not replace this one.
immutable: true
data:
  secrets.key: {{ $key }}
{{- end }}
