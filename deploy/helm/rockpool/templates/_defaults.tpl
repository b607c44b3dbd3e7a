{{/* `helm upgrade --reuse-values` renders these templates with the values.yaml of the installed
chart. So every template first adds the values that earlier charts lack. */}}
{{- define "rockpool.defaults" -}}
{{- $_ := mergeOverwrite .Values (mergeOverwrite (include "rockpool.addedValues" . | fromYaml) (deepCopy .Values)) }}
{{- end }}

{{- define "rockpool.addedValues" -}}
serviceAccount: {create: false}
s3: {service: {type: ClusterIP, port: 39999}}
{{- end }}
