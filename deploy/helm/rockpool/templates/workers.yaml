{{- include "rockpool.defaults" . -}}
{{- $name := printf "%s-worker" (include "rockpool.name" .) }}
{{- $keysSecret := and .Values.s3.enabled .Values.s3.keysSecretName }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "rockpool.selector" . | nindent 4 }}
    app.kubernetes.io/component: worker
  ports:
    - {name: rpc, port: 29999}
    - {name: web, port: 30000}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "rockpool.selector" . | nindent 6 }}
      app.kubernetes.io/component: worker
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.workers.replicas }}
  podManagementPolicy: Parallel
  # Clients learn of a restarted worker before the next one goes: see site.yaml.
  minReadySeconds: 15
  selector:
    matchLabels:
      {{- include "rockpool.selector" . | nindent 6 }}
      app.kubernetes.io/component: worker
  template:
    metadata:
      labels:
        {{- include "rockpool.labels" . | nindent 8 }}
        app.kubernetes.io/component: worker
        {{- range $key, $value := .Values.podLabels }}
        {{ $key }}: {{ quote $value }}
        {{- end }}
      annotations: {{- include "rockpool.podAnnotations" . | nindent 8 }}
    spec:
      {{- include "rockpool.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.workers.terminationGracePeriodSeconds }}
      {{- with .Values.workers.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.workers.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: worker
          {{- include "rockpool.container" . | nindent 10 }}
          args:
            - worker
            - -Dalluxio.locality.node=$(NODE_NAME)
            - -Drockpool.data.memory={{ include "rockpool.workerBudget" . }}MB
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ALLUXIO_WORKER_HOSTNAME
              value: $(POD_NAME).{{ $name }}.{{ .Release.Namespace }}.svc
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: rpc, containerPort: 29999}
            - {name: web, containerPort: 30000}
            {{- if .Values.s3.enabled }}
            - {name: s3, containerPort: 39999}
            {{- end }}
          {{- include "rockpool.probes" . | nindent 10 }}
          resources: {{- include "rockpool.workerResources" . | nindent 12 }}
          volumeMounts: {{- include "rockpool.mounts" . | nindent 12 }}
            {{- if $keysSecret }}
            - {name: s3-keys, mountPath: /etc/rockpool-s3, readOnly: true}
            {{- end }}
      volumes:
        {{- include "rockpool.volumes" . | nindent 8 }}
        {{- with $keysSecret }}
        - name: s3-keys
          secret:
            secretName: {{ . }}
            items: [{key: s3-keys, path: s3-keys}]
            defaultMode: 288 # r--r-----
        {{- end }}
        {{- if eq .Values.workers.medium "memory" }}
        - name: data
          emptyDir: {medium: Memory, sizeLimit: {{ include "rockpool.cacheSize" . }}}
        {{- end }}
  {{- if eq .Values.workers.medium "disk" }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.workers.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ include "rockpool.workerStorage" . }}}}
  {{- end }}
