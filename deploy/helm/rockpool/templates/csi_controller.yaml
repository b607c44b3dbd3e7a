{{- include "rockpool.defaults" . -}}
{{- $csi := .Values.csi }}
{{- if and $csi.enabled $csi.provisioning.enabled }}
{{- $name := printf "%s-csi-controller" (include "rockpool.name" .) }}
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ include "rockpool.name" . }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
provisioner: {{ $csi.driverName }}
allowVolumeExpansion: true
reclaimPolicy: {{ $csi.provisioning.reclaimPolicy }}
parameters:
  {{- range $key, $value := $csi.provisioning.parameters }}
  {{ $key }}: {{ quote $value }}
  {{- end }}
  {{- if .Values.security.logins }}
  csi.storage.k8s.io/node-stage-secret-name: {{ $csi.loginSecretName }}
  csi.storage.k8s.io/node-stage-secret-namespace: ${pvc.namespace}
  {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
{{- range $kind := list "ClusterRole" "Role" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $.Release.Namespace }}-{{ $name }}
  labels: {{- include "rockpool.labels" $ | nindent 4 }}
rules:
  {{- if eq $kind "Role" }}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, list, watch, create, update, delete]}
  {{- else }}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [list, watch, create, update, patch]}
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses, csinodes, volumeattributesclasses], verbs: [get, list, watch]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $.Release.Namespace }}-{{ $name }}
  labels: {{- include "rockpool.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $.Release.Namespace }}-{{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace }}}]
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "rockpool.selector" . | nindent 6 }}
      app.kubernetes.io/component: csi-controller
  template:
    metadata:
      labels:
        {{- include "rockpool.labels" . | nindent 8 }}
        app.kubernetes.io/component: csi-controller
      annotations: {{- include "rockpool.podAnnotations" . | nindent 8 }}
    spec:
      {{- include "rockpool.restrictedPod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      nodeSelector: {{ toJson .Values.masters.nodeSelector }}
      tolerations: {{ toJson .Values.masters.tolerations }}
      containers:
        - name: controller
          {{- include "rockpool.container" . | nindent 10 }}
          args: [csi, -Drockpool.csi.driver.name={{ $csi.driverName }}, -Dalluxio.work.dir=/csi]
          resources: {requests: {cpu: 10m, memory: 128Mi}}
          volumeMounts:
            {{- include "rockpool.confMounts" . | nindent 12 }}
            - {name: socket, mountPath: /csi}
            {{- with $csi.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- range $sidecar, $image := $csi.provisioning.images }}
        - name: {{ $sidecar }}
          image: {{ $image }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=2m
            {{- if eq $sidecar "resizer" }}
            - --handle-volume-inuse-error=false
            {{- end }}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          resources: {requests: {cpu: 10m, memory: 32Mi}}
          volumeMounts: [{name: socket, mountPath: /csi}]
        {{- end }}
      volumes:
        {{- include "rockpool.confVolumes" (list . "member") | nindent 8 }}
        - {name: socket, emptyDir: {}}
        {{- with $csi.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
