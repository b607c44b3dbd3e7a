{{- include "rockpool.defaults" . -}}
{{- $csi := .Values.csi }}
{{- if $csi.enabled }}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ $csi.driverName }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  attachRequired: false
  # The kubelet would change the group of every file.
  fsGroupPolicy: None
  # With inline volumes, any pod could name any path.
  volumeLifecycleModes: [Persistent]
{{- range $key, $claim := $csi.claims }}
{{- if $claim }}
{{- $name := printf "%s-%s" (include "rockpool.name" $) $key }}
{{- $namespace := $claim.namespace | default $.Release.Namespace }}
{{- $mode := ternary "ReadOnlyMany" "ReadWriteMany" ($claim.readOnly | default false) }}
---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: {{ $namespace }}-{{ $name }}
  labels: {{- include "rockpool.labels" $ | nindent 4 }}
spec:
  accessModes: [{{ $mode }}]
  # Kubernetes demands a size, which limits nothing here.
  capacity: {storage: 1Gi}
  claimRef: {namespace: {{ $namespace }}, name: {{ $name }}}
  persistentVolumeReclaimPolicy: Retain
  {{- with $claim.mountOptions }}
  mountOptions: {{ toJson . }}
  {{- end }}
  csi:
    driver: {{ $csi.driverName }}
    volumeHandle: {{ $namespace }}-{{ $name }}
    volumeAttributes: {{ pick $claim "path" "user" | toJson }}
    {{- if or $claim.secretName $.Values.security.logins }}
    nodeStageSecretRef: {namespace: {{ $namespace }}, name: {{ $claim.secretName | default $csi.loginSecretName }}}
    {{- end }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
  labels: {{- include "rockpool.labels" $ | nindent 4 }}
spec:
  accessModes: [{{ $mode }}]
  resources: {requests: {storage: 1Gi}}
  storageClassName: ""
  volumeName: {{ $namespace }}-{{ $name }}
{{- end }}
{{- end }}
{{- end }}
