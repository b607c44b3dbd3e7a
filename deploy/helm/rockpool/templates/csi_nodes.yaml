{{- include "rockpool.defaults" . -}}
{{- $csi := .Values.csi }}
{{- $state := printf "%s/plugins/%s" $csi.kubeletDir $csi.driverName }}
{{- range $role := ternary (list "csi-node" "csi-keeper") list $csi.enabled }}
{{- $isDriver := eq $role "csi-node" }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "rockpool.name" $ }}-{{ $role }}
  labels: {{- include "rockpool.labels" $ | nindent 4 }}
spec:
  {{- if $isDriver }}
  # The next driver runs before this one hands its mounts over.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  minReadySeconds: 5
  {{- else }}
  # It holds the mounts while the driver restarts, so an upgrade must not restart both.
  updateStrategy: {type: OnDelete}
  {{- end }}
  selector:
    matchLabels:
      {{- include "rockpool.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
  template:
    metadata:
      labels:
        {{- include "rockpool.labels" $ | nindent 8 }}
        app.kubernetes.io/component: {{ $role }}
      annotations: {{- include "rockpool.podAnnotations" $ | nindent 8 }}
    spec:
      # For the groups and signals of calling programs, and for each other's descriptors.
      hostPID: true
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 130
      priorityClassName: {{ toJson $csi.priorityClassName }}
      imagePullSecrets: {{ toJson $.Values.imagePullSecrets }}
      nodeSelector: {{ toJson $csi.nodeSelector }}
      tolerations: {{ toJson $csi.tolerations }}
      containers:
        - name: {{ $role }}
          image: {{ include "rockpool.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          securityContext: {privileged: true, runAsUser: 0, runAsGroup: 0}
      {{- if $isDriver }}
          args:
            - csi
            - -Drockpool.csi.driver.name={{ $csi.driverName }}
            - -Drockpool.csi.socket.path={{ $csi.kubeletDir }}/plugins_registry/{{ $csi.driverName }}.sock
            - -Drockpool.csi.state.path={{ $state }}
            - -Drockpool.data.memory={{ include "rockpool.mountBudget" $ }}MB
        {{- /* The port has no TLS. */}}
        {{- if ne $.Values.security.tls "required" }}
            - -Dalluxio.fuse.web.enabled=true
          ports: [{name: metrics, containerPort: 49999}]
        {{- end }}
          env:
            - {name: ALLUXIO_LOCALITY_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: ALLUXIO_SECURITY_LOGIN_USERNAME, value: rockpool}
          resources: {{ include "rockpool.driverResources" $ }}
          volumeMounts:
            {{- include "rockpool.confMounts" $ | nindent 12 }}
            - {name: kubelet, mountPath: {{ $csi.kubeletDir }}, mountPropagation: Bidirectional}
            {{- with $csi.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- include "rockpool.confVolumes" (list $ "client") | nindent 8 }}
        - {name: kubelet, hostPath: {path: {{ $csi.kubeletDir }}, type: Directory}}
        {{- with $csi.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- else }}
          args: [csi-keeper, -Drockpool.csi.state.path=/state]
          resources: {requests: {cpu: 10m, memory: 96Mi}}
          volumeMounts: [{name: state, mountPath: /state}]
      volumes: [{name: state, hostPath: {path: {{ $state }}, type: DirectoryOrCreate}}]
      {{- end }}
{{- end }}
