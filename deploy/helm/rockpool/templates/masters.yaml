{{- include "rockpool.defaults" . -}}
{{- $name := printf "%s-master" (include "rockpool.name" .) }}
# Names of the single masters. They find each other before they are ready.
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
    app.kubernetes.io/component: master
  ports:
    - {name: rpc, port: 19998}
    - {name: web, port: 19999}
    - {name: journal, port: 19200}
---
# One address for the web UI and edge clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rockpool.name" . }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "rockpool.selector" . | nindent 4 }}
    app.kubernetes.io/component: master
  ports:
    - {name: rpc, port: 19998}
    - {name: web, port: 19999}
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
      app.kubernetes.io/component: master
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.masters.replicas }}
  # The first start needs a majority. Updates go one by one all the same.
  podManagementPolicy: Parallel
  {{- include "rockpool.masterUpdates" . | nindent 2 }}
  # Time in which a restarted master receives what it lacks.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "rockpool.selector" . | nindent 6 }}
      app.kubernetes.io/component: master
  template:
    metadata:
      labels:
        {{- include "rockpool.labels" . | nindent 8 }}
        app.kubernetes.io/component: master
        {{- range $key, $value := .Values.podLabels }}
        {{ $key }}: {{ quote $value }}
        {{- end }}
      annotations: {{- include "rockpool.podAnnotations" . | nindent 8 }}
    spec:
      {{- include "rockpool.masterPod" . | nindent 6 }}
      {{- with .Values.masters.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.masters.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "rockpool.selector" . | nindent 20 }}
                    app.kubernetes.io/component: master
      containers:
        - name: master
          {{- include "rockpool.container" . | nindent 10 }}
          args: [master]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ALLUXIO_MASTER_HOSTNAME
              value: $(POD_NAME).{{ $name }}.{{ .Release.Namespace }}.svc
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: rpc, containerPort: 19998}
            - {name: web, containerPort: 19999}
            - {name: journal, containerPort: 19200}
          {{- include "rockpool.probes" . | nindent 10 }}
          resources: {{- toYaml .Values.masters.resources | nindent 12 }}
          volumeMounts: {{- include "rockpool.mounts" . | nindent 12 }}
      volumes: {{- include "rockpool.volumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.masters.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ include "rockpool.masterStorage" . }}}}
