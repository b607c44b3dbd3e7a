{{/* The sidecar of a service mesh would keep a hook's pod running. */}}
{{- define "rockpool.hookLabels" -}}
{{ include "rockpool.labels" . }}
{{- range $key, $value := merge (dict "sidecar.istio.io/inject" "false") (.Values.podLabels | default dict) }}
{{ $key }}: {{ quote $value }}
{{- end }}
{{- end }}

{{- define "rockpool.hookAnnotations" -}}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
helm.sh/hook-output-log-policy: hook-failed
{{ merge (dict "linkerd.io/inject" "disabled") (.Values.podAnnotations | default dict) | toYaml }}
{{- end }}
