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

{{/* The same for the size of a property, such as 512MB or 1GiB. */}}
{{- define "rockpool.propertyMebibytes" -}}
{{- if not (regexMatch "^ *[0-9.][0-9.e+]* *[A-Za-z]* *$" (toString .)) }}
{{- fail (printf "The chart computes memory requests from %v. Write that property as a size, such as 512MB" .) }}
{{- end }}
{{- regexReplaceAll "([KMGT])I?B?$" (toString . | upper | replace " " "") "${1}i" | trimSuffix "B" | include "rockpool.mebibytes" }}
{{- end }}

{{/* The budget of a process in MiB. Takes a list of the chart, the values of its part, and the MiB
of its container's limit that others take. It leaves half of the rest to heaps. */}}
{{- define "rockpool.budget" -}}
{{- $part := index . 1 }}
{{- $budget := include "rockpool.mebibytes" $part.dataMemory | int64 }}
{{- with (($part.resources).limits).memory }}
  {{- $budget = min $budget (div (sub (include "rockpool.mebibytes" . | int64) (last $)) 2) | max 64 }}
{{- end }}
{{- with get (first .).Values.properties "rockpool.data.memory" }}
  {{- $budget = include "rockpool.propertyMebibytes" . }}
{{- end }}
{{- $budget }}
{{- end }}

{{/* The bound of a process in MiB, by the formula of docs/guide/configure.md. Takes a list of its
budget, and its data threads if their number is set. */}}
{{- define "rockpool.processMemory" -}}
{{- $budget := first . | int64 }}
{{- $threads := kindIs "invalid" (last .) | ternary (min 16 (div $budget 32)) (last .) }}
{{- add 256 (mul 16 $threads) $budget }}
{{- end }}

{{/* Resources with a memory request, within their limit. Takes a list of them and the MiB. */}}
{{- define "rockpool.withRequest" -}}
{{- $resources := deepCopy (first . | default dict) }}
{{- $request := last . | int64 }}
{{- with ($resources.limits).memory }}{{ $request = min $request (include "rockpool.mebibytes" . | int64) }}{{ end }}
{{- $_ := set $resources "requests" (merge ($resources.requests | default dict) (dict "memory" (printf "%dMi" $request))) }}
{{- toJson $resources }}
{{- end }}

{{- define "rockpool.mountBudget" -}}
{{- include "rockpool.budget" (list . .Values.csi 0) }}
{{- end }}

{{/* The driver itself takes 128Mi. */}}
{{- define "rockpool.driverResources" -}}
{{- $threads := index .Values.properties "rockpool.data.threads" }}
{{- $mount := include "rockpool.processMemory" (list (include "rockpool.mountBudget" .) $threads) }}
{{- include "rockpool.withRequest" (list .Values.csi.resources (add 128 (mul .Values.csi.busyMounts $mount))) }}
{{- end }}

{{- define "rockpool.workerBudget" -}}
{{- $cache := eq .Values.workers.medium "memory" | ternary (include "rockpool.cacheSize" . | include "rockpool.mebibytes") 0 }}
{{- $budget := include "rockpool.budget" (list . .Values.workers $cache) | int64 }}
{{- /* As in the worker itself, fetch memory beyond its share raises a budget that is not set. */}}
{{- $fetch := get .Values.properties "rockpool.worker.fetch.memory" }}
{{- if and $fetch (not (hasKey .Values.properties "rockpool.data.memory")) }}
  {{- $budget = add $budget (sub (include "rockpool.propertyMebibytes" $fetch) (div (mul $budget 2) 5) | max 0) }}
{{- end }}
{{- $budget }}
{{- end }}

{{/* A cache in RAM counts as memory of its container, so the scheduler has to reserve it. */}}
{{- define "rockpool.workerResources" -}}
{{- $threads := index .Values.properties "rockpool.data.threads" }}
{{- $own := include "rockpool.processMemory" (list (include "rockpool.workerBudget" .) $threads) | int64 }}
{{- $resources := deepCopy (.Values.workers.resources | default dict) }}
{{- if ne .Values.workers.medium "memory" }}
  {{- $resources = include "rockpool.withRequest" (list $resources $own) | fromJson }}
{{- else }}
  {{- /* A limit that covers the cache and a small worker is enough. */}}
  {{- $cache := include "rockpool.cacheSize" . | include "rockpool.mebibytes" | int64 }}
  {{- with ($resources.limits).memory }}
    {{- $own = min $own (sub (include "rockpool.mebibytes" . | int64) $cache) | max 512 }}
  {{- end }}
  {{- $_ := set $resources "requests" (merge ($resources.requests | default dict) (dict "memory" (printf "%dMi" (add $own $cache)))) }}
  {{- $request := include "rockpool.mebibytes" $resources.requests.memory | int64 }}
  {{- if le $request $cache }}
    {{- $request = add $request $cache }}
    {{- $resources = mergeOverwrite $resources (dict "requests" (dict "memory" (printf "%dMi" $request))) }}
  {{- end }}
  {{- with ($resources.limits).memory }}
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
