{{- include "rockpool.defaults" . -}}
{{- if .Values.s3.enabled }}
{{- if not (or .Values.s3.keysSecretName (hasKey .Values.properties "rockpool.s3.anonymous.user")) }}
{{- fail "Nobody could use the S3 API. Set s3.keysSecretName to a secret whose entry s3-keys is the file of `rockpool s3 key add`" }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rockpool.name" . }}-s3
  labels: {{- include "rockpool.labels" . | nindent 4 }}
  {{- with .Values.s3.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.s3.service.type }}
  selector:
    {{- include "rockpool.selector" . | nindent 4 }}
    app.kubernetes.io/component: worker
  ports:
    - {name: s3, port: {{ .Values.s3.service.port }}, targetPort: s3}
{{- end }}
