{{- include "rockpool.defaults" . -}}
{{- $class := .Values.csi.priorityClassName | default "" }}
{{- if and .Values.csi.enabled (hasPrefix "system-" $class) }}
# GKE admits pods of this priority only to a namespace that has a quota for them.
apiVersion: v1
kind: ResourceQuota
metadata:
  name: {{ include "rockpool.name" . }}-csi
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  hard: {pods: 1M}
  scopeSelector:
    matchExpressions: [{scopeName: PriorityClass, operator: In, values: [{{ $class }}]}]
{{- end }}
