{{- include "rockpool.defaults" . -}}
{{- if and .Values.security.logins (ne .Values.security.tls "required") }}
{{- fail "security.logins needs security.tls=required" }}
{{- end }}
{{- if and (ne .Values.security.tls "disabled") (not .Values.security.secretName) }}
{{- $name := include "rockpool.name" . }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "rockpool.tlsSecret" . }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
  # Clients keep the CA beyond the release.
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace (include "rockpool.tlsSecret" .)).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $hosts := list "localhost" }}
  {{- range list "%s" "%s-s3" "*.%s-master" "*.%s-worker" }}
  {{- $hosts = include "rockpool.serviceNames" (list $ (printf . $name)) | splitList "," | concat $hosts }}
  {{- end }}
  {{- $ca := genCA (print $name " CA") 3650 }}
  {{- $own := genSignedCert $name (list "127.0.0.1") $hosts 3650 $ca }}
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $own.Cert }}
  tls.key: {{ b64enc $own.Key }}
  {{- end }}
{{- end }}
