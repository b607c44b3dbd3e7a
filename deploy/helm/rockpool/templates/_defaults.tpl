{{/* Every template begins with this. `helm upgrade --reuse-values` renders these templates with
the values.yaml of the installed chart, which may lack values. */}}
{{- define "rockpool.defaults" -}}
{{- if not .Values.valuesVersion }}
  {{- fail "The installed values are too old for this chart. Upgrade with your values file, or with --reset-then-reuse-values instead of --reuse-values" }}
{{- end }}
{{- $flat := dict }}
{{- include "rockpool.flatten" (list $flat "" .Values.properties) }}
{{- $_ := set .Values "properties" $flat }}
{{- end }}

{{/* `--set properties.a.b=c` makes nested maps, which win over a key `a.b` of a values file. Takes
a list of the result, a prefix and a map. */}}
{{- define "rockpool.flatten" -}}
{{- $flat := first . }}
{{- range $key, $value := last . }}
  {{- $name := print (index $ 1) $key }}
  {{- if kindIs "map" $value }}
    {{- include "rockpool.flatten" (list $flat (print $name ".") $value) }}
  {{- else if not (or (kindIs "invalid" $value) (hasKey $flat $name)) }}
    {{- $_ := set $flat $name (kindIs "slice" $value | ternary (join "," $value) $value) }}
  {{- end }}
{{- end }}
{{- end }}
