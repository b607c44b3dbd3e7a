{{- define "rockpool.tlsSecret" -}}
{{ .Values.security.secretName | default (printf "%s-tls" (include "rockpool.name" .)) }}
{{- end }}

{{/* "true" when connections are encrypted. */}}
{{- define "rockpool.dialsTls" -}}
{{ if has .Values.security.tls (list "preferred" "required") }}true{{ end }}
{{- end }}

{{/* The names of a Service, separated by commas. Takes a list of the context and its name. */}}
{{- define "rockpool.serviceNames" -}}
{{- $long := printf "%s.%s" (last .) (first .).Release.Namespace }}
{{- last . }},{{ $long }},{{ $long }}.svc,{{ $long }}.svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{- define "rockpool.confMounts" -}}
- {name: conf, mountPath: /etc/alluxio, readOnly: true}
{{- if ne .Values.security.tls "disabled" }}
- {name: tls, mountPath: /etc/rockpool-tls, readOnly: true}
{{- end }}
{{- end }}

{{/* Takes a list of the context and "member" or "client". A member's key needs no login. */}}
{{- define "rockpool.confVolumes" -}}
{{- $secret := include "rockpool.tlsSecret" (first .) -}}
- name: conf
  configMap: {name: {{ include "rockpool.name" (first .) }}}
{{- if ne (first .).Values.security.tls "disabled" }}
- name: tls
  projected:
    defaultMode: 288 # r--r-----
    sources:
      - secret: {name: {{ $secret }}, items: [{key: ca.crt, path: ca.pem}]}
      {{- if eq (last .) "member" }}
      - secret: {name: {{ $secret }}, items: [{key: tls.crt, path: cert.pem}, {key: tls.key, path: key.pem}]}
      - secret: {name: {{ $secret }}, optional: true, items: [{key: secrets.key, path: secrets.key}]}
      {{- end }}
{{- end }}
{{- end }}
