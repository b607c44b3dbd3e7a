{{- include "rockpool.defaults" . -}}
{{- $store := get .Values.properties "alluxio.master.mount.table.root.ufs" | default .Values.underStore | trimPrefix "file://" }}
{{- $isShared := or (contains "://" $store) .Values.underVolume }}
{{- range .Values.extraVolumeMounts }}
{{- $isShared = or $isShared (hasPrefix (print (clean .mountPath) "/") (print $store "/")) }}
{{- end }}
{{- if not $isShared }}
{{- fail (printf "The folder %s is on no shared volume, so no file could be persisted. Set underStore=s3://BUCKET/FOLDER, or underVolume.persistentVolumeClaim.claimName=CLAIM for a ReadWriteMany claim" $store) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "rockpool.name" . }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
data:
  alluxio-site.properties: |
    alluxio.master.embedded.journal.addresses={{ include "rockpool.masters" . }}
    alluxio.master.mount.table.root.ufs={{ .Values.underStore }}
    alluxio.worker.tieredstore.level0.dirs.path=/var/lib/rockpool/cache
    alluxio.worker.ramdisk.size={{ .Values.workers.cacheGiB }}GB
    alluxio.user.worker.list.refresh.interval=10s
    rockpool.web.allowed.hosts={{ include "rockpool.serviceNames" (list . (include "rockpool.name" .)) }}
    rockpool.web.forwarding.enabled=true
    rockpool.security.dir=/etc/rockpool-tls
    {{- if include "rockpool.dialsTls" . }}
    alluxio.network.tls.enabled=true
    rockpool.security.plain.accepted={{ eq .Values.security.tls "preferred" }}
    {{- end }}
    {{- if .Values.security.logins }}
    alluxio.security.authentication.type=CUSTOM
    {{- end }}
    {{- if .Values.s3.enabled }}
    rockpool.s3.port=39999
    rockpool.s3.keys.path=/etc/rockpool-s3/s3-keys
    {{- end }}
    {{- /* Numbers of a values file are floats, which would be printed with an exponent. */}}
    {{- range $key, $value := .Values.properties }}
    {{ $key }}={{ kindIs "float64" $value | ternary (toJson $value) $value }}
    {{- end }}
