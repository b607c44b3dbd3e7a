{{/* `helm upgrade --reuse-values` renders these templates with the values.yaml of the installed
chart. So every template first adds the values that earlier charts lack. */}}
{{- define "rockpool.defaults" -}}
{{- include "rockpool.dropFormerDefaults" . }}
{{- $added := include "rockpool.addedValues" . | fromYaml }}
{{- /* Where the values are complete, what the user has removed stays removed. */}}
{{- if (.Values.csi).kubeletDir | and (.Values.csi).loginSecretName }}{{ $_ := set $added "csi" (pick $added.csi "dataMemory" "busyMounts") }}{{ end }}
{{- $_ := mergeOverwrite .Values (mergeOverwrite $added (deepCopy .Values)) }}
{{- $flat := dict }}
{{- include "rockpool.flatten" (list $flat "" .Values.properties) }}
{{- $_ := set .Values "properties" $flat }}
{{- end }}

{{/* Values without a version are those of an earlier chart, whose defaults are now computed. */}}
{{- define "rockpool.dropFormerDefaults" -}}
{{- if not .Values.valuesVersion }}
  {{- if not (int .Values.workers.readerProcesses) }}{{ $_ := unset .Values.workers "readerProcesses" }}{{ end }}
  {{- range list .Values.workers .Values.csi }}
    {{- $requests := ((.).resources).requests | default dict }}
    {{- if eq (get $requests "memory" | toString) "512Mi" }}{{ $_ := unset $requests "memory" }}{{ end }}
  {{- end }}
{{- end }}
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

{{- define "rockpool.addedValues" -}}
serviceAccount: {create: false}
s3: {service: {type: ClusterIP, port: 39999}}
workers: {terminationGracePeriodSeconds: 75, dataMemory: 1Gi}
clusterDomain: cluster.local
security:
  tls: disabled
  logins: false
  secretName: ""
csi:
  enabled: false
  driverName: csi.rockpool
  claims:
    files: {path: /, user: rockpool}
  loginSecretName: rockpool-login
  provisioning:
    enabled: true
    reclaimPolicy: Delete
    parameters: {parent: /volumes, mode: "777"}
    images:
      provisioner: registry.k8s.io/sig-storage/csi-provisioner:v5.2.0
      resizer: registry.k8s.io/sig-storage/csi-resizer:v1.13.2
  kubeletDir: /var/lib/kubelet
  dataMemory: 512Mi
  busyMounts: 1
  resources:
    requests: {cpu: 100m}
  priorityClassName: system-node-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]
{{- end }}
