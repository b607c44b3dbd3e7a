{{/* `helm upgrade --reuse-values` renders these templates with the values.yaml of the installed
chart. So every template first adds the values that earlier charts lack. */}}
{{- define "rockpool.defaults" -}}
{{- $added := include "rockpool.addedValues" . | fromYaml }}
{{- /* Where the values are complete, what the user has removed stays removed. */}}
{{- if (.Values.csi).kubeletDir | and (.Values.csi).loginSecretName }}{{ $added = omit $added "csi" }}{{ end }}
{{- $_ := mergeOverwrite .Values (mergeOverwrite $added (deepCopy .Values)) }}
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

{{- define "rockpool.addedValues" -}}
serviceAccount: {create: false}
s3: {service: {type: ClusterIP, port: 39999}}
workers: {terminationGracePeriodSeconds: 75}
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
  resources:
    requests: {cpu: 100m, memory: 512Mi}
  priorityClassName: system-node-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]
{{- end }}
