{{/* Kubernetes restarts masters from the last one down, even while an earlier one is not ready.
Where that would end the majority, this is the number of masters to leave as they are; else "". */}}
{{- define "rockpool.heldMasters" -}}
{{- $name := printf "%s-master" (include "rockpool.name" .) }}
{{- $count := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- $ready := list }}
{{- range $at := until $count }}
  {{- range lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $at) | dig "status" "conditions" list }}
    {{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = append $ready $at }}{{ end }}
  {{- end }}
{{- end }}
{{- if and (eq (len $ready) (div $count 2 | add1 | int)) (ge (last $ready) (len $ready)) }}
  {{- add1 (last $ready) }}
{{- end }}
{{- end }}

{{- define "rockpool.masterUpdates" -}}
updateStrategy:
  type: RollingUpdate
  rollingUpdate: {partition: {{ include "rockpool.heldMasters" . | default 0 }}}
{{- end }}
