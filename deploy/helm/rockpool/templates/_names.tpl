{{- define "rockpool.name" -}}
{{- if contains "rockpool" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-rockpool{{ end }}
{{- end }}

{{- define "rockpool.selector" -}}
app.kubernetes.io/name: rockpool
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "rockpool.labels" -}}
{{ include "rockpool.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "rockpool.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* Host names of the masters: `rockpool-master-0.rockpool-master.NAMESPACE.svc`, … */}}
{{- define "rockpool.masters" -}}
{{- $name := include "rockpool.name" . }}
{{- range $at := until (int .Values.masters.replicas) }}
{{- if $at }},{{ end }}{{ $name }}-master-{{ $at }}.{{ $name }}-master.{{ $.Release.Namespace }}.svc:19200
{{- end }}
{{- end }}

{{- define "rockpool.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary (include "rockpool.name" .) "" .Values.serviceAccount.create) }}
{{- end }}

{{/* Settings of all pods without privileges. */}}
{{- define "rockpool.restrictedPod" -}}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
# Variables for Services, such as ROCKPOOL_S3_PORT, look like those for properties.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
{{- end }}

{{- define "rockpool.masterPod" -}}
{{ include "rockpool.pod" . }}
# A master ends within 8 s; a leader hands over first.
terminationGracePeriodSeconds: 15
{{- end }}

{{/* Settings that masters and workers share. */}}
{{- define "rockpool.pod" -}}
{{ include "rockpool.restrictedPod" . }}
{{- with include "rockpool.serviceAccount" . }}
serviceAccountName: {{ . }}
{{- end }}
# A daemon ends itself when a disk hangs, which a process with the id 1 cannot do.
shareProcessNamespace: true
{{- end }}

{{- define "rockpool.container" -}}
image: {{ include "rockpool.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- with .Values.secretName }}
envFrom:
  - secretRef: {name: {{ . }}}
{{- end }}
{{- end }}

{{/* Liveness needs an answer, since the kernel accepts connections for a frozen process. It does
not ask /healthz, which also fails while no master leads. */}}
{{- define "rockpool.probes" -}}
startupProbe:
  tcpSocket: {port: web}
  periodSeconds: 2
  failureThreshold: 300
readinessProbe:
  httpGet: {path: /healthz, port: web}
  periodSeconds: 2
livenessProbe:
  httpGet: {path: /livez, port: web}
  timeoutSeconds: 5
  periodSeconds: 10
  failureThreshold: 6
{{- end }}

{{- define "rockpool.mounts" -}}
- {name: data, mountPath: /var/lib/rockpool}
{{ include "rockpool.confMounts" . }}
{{- if .Values.underVolume }}
- {name: under, mountPath: {{ trimPrefix "file://" .Values.underStore }}}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "rockpool.volumes" -}}
{{ include "rockpool.confVolumes" (list . "member") }}
{{- with .Values.underVolume }}
- name: under
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The checksum restarts pods one by one when the site file changes. */}}
{{- define "rockpool.podAnnotations" -}}
checksum/site: {{ include (print $.Template.BasePath "/site.yaml") . | sha256sum }}
{{- with .Values.podAnnotations }}
{{ toYaml . }}
{{- end }}
{{- end }}
