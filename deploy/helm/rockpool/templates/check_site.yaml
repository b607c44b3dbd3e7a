{{- include "rockpool.defaults" . -}}
{{- $name := include "rockpool.name" . }}
{{- $file := "alluxio-site.properties" }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" $file "" }}
{{- $site := include (print .Template.BasePath "/site.yaml") . | fromYaml | dig "data" $file "" }}
{{- if and $installed (ne (trim $installed) (trim $site)) }}
# All pods share the site file, so an upgrade stops here if the new one is invalid.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-check-properties
  labels: {{- include "rockpool.hookLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    site: {{ toJson $site }}
    {{- include "rockpool.hookAnnotations" . | nindent 4 }}
spec:
  restartPolicy: Never
  {{- include "rockpool.restrictedPod" . | nindent 2 }}
  nodeSelector: {{ toJson .Values.masters.nodeSelector }}
  tolerations: {{ toJson .Values.masters.tolerations }}
  containers:
    - name: check
      {{- include "rockpool.container" . | nindent 6 }}
      args: [init, validate, --type, conf]
      env:
        - {name: ALLUXIO_MASTER_HOSTNAME, value: {{ include "rockpool.masters" . | splitList ":" | first }}}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      resources: {requests: {cpu: 50m, memory: 128Mi}}
      volumeMounts: [{name: conf, mountPath: /etc/alluxio, readOnly: true}]
  volumes:
    - name: conf
      downwardAPI:
        items: [{path: {{ $file }}, fieldRef: {fieldPath: "metadata.annotations['site']"}}]
{{- end }}
