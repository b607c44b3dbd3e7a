{{- include "rockpool.defaults" . -}}
{{- /* Without access to the cluster there is no `helm uninstall`, and kubectl would start the pod at once. */}}
{{- if and (int .Values.masters.replicas) (lookup "v1" "ConfigMap" .Release.Namespace "") }}
# Workers cannot persist their files once the masters are gone, so an uninstall waits here.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "rockpool.name" . }}-drain
  labels: {{- include "rockpool.hookLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-delete
    {{- include "rockpool.hookAnnotations" . | nindent 4 }}
spec:
  restartPolicy: Never
  {{- include "rockpool.restrictedPod" . | nindent 2 }}
  nodeSelector: {{ toJson .Values.masters.nodeSelector }}
  tolerations: {{ toJson .Values.masters.tolerations }}
  containers:
    - name: drain
      {{- include "rockpool.container" . | nindent 6 }}
      # Helm has marked the release as uninstalling by now, and leaves it so if this fails.
      command:
        - sh
        - -c
        - |
          rockpool "$@" && exit
          echo "Nothing is removed. To keep the release, and be able to upgrade it:"
          echo "  helm rollback --namespace {{ .Release.Namespace }} {{ .Release.Name }} {{ .Release.Revision }}"
          echo "To remove it anyway, with all files that are not stored:"
          echo "  helm uninstall --namespace {{ .Release.Namespace }} {{ .Release.Name }} --no-hooks"
          exit 1
        - drain
      # Helm waits for five minutes.
      args: [fsadmin, drain, --timeout, 4min]
      env: {{ toJson (.Values.extraEnv | default list) }}
      resources: {requests: {cpu: 50m, memory: 128Mi}}
      volumeMounts:
        {{- include "rockpool.confMounts" . | nindent 8 }}
        {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    {{- include "rockpool.confVolumes" (list . "member") | nindent 4 }}
    {{- with .Values.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
