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

{{/* "true" when the cluster key is the optional entry of the user's own TLS Secret: certificates
prove the members, and the chart cannot copy that entry, since it has no access to the cluster. */}}
{{- define "rockpool.keepsKeyWithTls" -}}
{{- $hasAccess := lookup "v1" "ConfigMap" .Release.Namespace "" }}
{{- if and .Values.security.logins .Values.security.secretName (not .Values.security.keySecretName) (not $hasAccess) }}true{{ end }}
{{- end }}

{{- define "rockpool.keySecret" -}}
{{ .Values.security.keySecretName | default (printf "%s-key" (include "rockpool.name" .)) }}
{{- end }}

{{- define "rockpool.confMounts" -}}
- {name: conf, mountPath: /etc/alluxio, readOnly: true}
- {name: tls, mountPath: /etc/rockpool-tls, readOnly: true}
{{- end }}

{{/* Takes a list of the context and "member" or "client". A client gets the cluster key, by which it
acts for any user, unless all users must log in. */}}
{{- define "rockpool.confVolumes" -}}
{{- $root := first . }}
{{- $isMember := eq (last .) "member" }}
{{- $secret := include "rockpool.tlsSecret" $root -}}
- name: conf
  configMap: {name: {{ include "rockpool.name" $root }}}
- name: tls
  projected:
    defaultMode: 288 # r--r-----
    sources:
      {{- if ne $root.Values.security.tls "disabled" }}
      - secret: {name: {{ $secret }}, items: [{key: ca.crt, path: ca.pem}]}
      {{- if $isMember }}
      - secret: {name: {{ $secret }}, items: [{key: tls.crt, path: cert.pem}, {key: tls.key, path: key.pem}]}
      {{- end }}
      {{- end }}
      {{- if and $isMember (include "rockpool.keepsKeyWithTls" $root) }}
      - secret: {name: {{ $secret }}, optional: true, items: [{key: secrets.key, path: secrets.key}]}
      {{- else if or $isMember (not $root.Values.security.logins) }}
      - secret: {name: {{ include "rockpool.keySecret" $root }}, items: [{key: secrets.key, path: secrets.key}]}
      {{- end }}
{{- end }}
