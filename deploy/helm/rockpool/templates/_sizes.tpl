{{/* A quantity of Kubernetes, such as 1.5Gi or 500M, in whole MiB. */}}
{{- define "rockpool.mebibytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 }}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) }}
{{- $factor := get $units $unit | required (printf "%v is no size. Write it like 512Mi or 20Gi" .) }}
{{- divf (mulf (trimSuffix $unit (toString .)) $factor) 0x1p20 | ceil | int64 }}
{{- end }}

{{/* The space that a worker needs for its cache. */}}
{{- define "rockpool.cacheSize" -}}
{{ add1 (div (mul .Values.workers.cacheGiB 11) 10) }}Gi
{{- end }}

{{/* A cache in RAM counts as memory of its container, so the scheduler has to reserve it. */}}
{{- define "rockpool.workerResources" -}}
{{- $resources := deepCopy (.Values.workers.resources | default dict) }}
{{- if eq .Values.workers.medium "memory" }}
  {{- $cache := include "rockpool.cacheSize" . | include "rockpool.mebibytes" | int64 }}
  {{- $request := dig "requests" "memory" 0 $resources | include "rockpool.mebibytes" | int64 }}
  {{- if le $request $cache }}
    {{- $request = add $request $cache }}
    {{- $resources = mergeOverwrite $resources (dict "requests" (dict "memory" (printf "%dMi" $request))) }}
  {{- end }}
  {{- with dig "limits" "memory" "" $resources }}
    {{- if lt (include "rockpool.mebibytes" . | int64) $request }}
      {{- fail (printf "workers.resources.limits.memory must cover the cache in RAM. Raise it to %dMi, or lower workers.cacheGiB" $request) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{/* The size in the workers' claim template. Kubernetes refuses to change it, so an upgrade keeps
it, and checks that the cache fits into the volume of each worker. */}}
{{- define "rockpool.workerStorage" -}}
{{- $name := printf "%s-worker" (include "rockpool.name" .) }}
{{- $namespace := .Release.Namespace }}
{{- $needed := include "rockpool.cacheSize" . }}
{{- $size := .Values.workers.storage | default $needed }}
{{- $remedy := "raise workers.storage" }}
{{- range lookup "apps/v1" "StatefulSet" $namespace $name | dig "spec" "volumeClaimTemplates" list }}
  {{- $size = .spec.resources.requests.storage }}
  {{- $remedy = printf "let the next upgrade renew the claim template (the pods keep running): kubectl -n %s delete statefulset %s --cascade=orphan" $namespace $name }}
{{- end }}
{{- range until (int .Values.workers.replicas) }}
  {{- $claimName := printf "data-%s-%d" $name . }}
  {{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace $claimName }}
  {{- $actual := dig "spec" "resources" "requests" "storage" $size $claim }}
  {{- if lt (include "rockpool.mebibytes" $actual | int64) (include "rockpool.mebibytes" $needed | int64) }}
    {{- if $claim }}
      {{- $remedy = printf `expand the volume of each worker: kubectl -n %s patch pvc %s -p '{"spec":{"resources":{"requests":{"storage":"%s"}}}}'` $namespace $claimName $needed }}
    {{- end }}
    {{- fail (printf "The cache needs %s, and the volume %s has %v. Lower workers.cacheGiB, or %s" $needed $claimName $actual $remedy) }}
  {{- end }}
{{- end }}
{{- $size }}
{{- end }}

{{/* The same for the masters, whose volumes must have masters.storage. */}}
{{- define "rockpool.masterStorage" -}}
{{- $name := printf "%s-master" (include "rockpool.name" .) }}
{{- $namespace := .Release.Namespace }}
{{- $wanted := .Values.masters.storage }}
{{- $size := $wanted }}
{{- range lookup "apps/v1" "StatefulSet" $namespace $name | dig "spec" "volumeClaimTemplates" list }}
  {{- $size = .spec.resources.requests.storage }}
{{- end }}
{{- range until (int .Values.masters.replicas) }}
  {{- $claimName := printf "data-%s-%d" $name . }}
  {{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace $claimName }}
  {{- $actual := dig "spec" "resources" "requests" "storage" $size $claim }}
  {{- if lt (include "rockpool.mebibytes" $actual | int64) (include "rockpool.mebibytes" $wanted | int64) }}
    {{- $remedy := printf "Let the next upgrade renew the claim template (the pods keep running): kubectl -n %s delete statefulset %s --cascade=orphan" $namespace $name }}
    {{- if $claim }}
      {{- $remedy = printf `Expand the volume of each master first: kubectl -n %s patch pvc %s -p '{"spec":{"resources":{"requests":{"storage":"%v"}}}}'` $namespace $claimName $wanted }}
    {{- end }}
    {{- fail (printf "masters.storage is %v, and the volume %s has %v. %s" $wanted $claimName $actual $remedy) }}
  {{- end }}
{{- end }}
{{- $size }}
{{- end }}
