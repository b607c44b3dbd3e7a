{{- include "rockpool.defaults" . -}}
{{- $policy := .Values.networkPolicy | default dict }}
{{- if dig "enabled" true $policy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "rockpool.name" . }}
  labels: {{- include "rockpool.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "rockpool.selector" . | nindent 6 }}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [master, worker]}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 19200}]
      from:
        - podSelector:
            matchLabels:
              {{- include "rockpool.selector" . | nindent 14 }}
              app.kubernetes.io/component: master
    # A trusted network is mostly that of all pods, so this decides whose names are believed.
    - ports: [{port: 19998}, {port: 29999}]
      {{- if not .Values.security.logins }}
      from: {{ concat (list (dict "podSelector" dict)) ($policy.clients | default list) | toJson }}
      {{- end }}
    # The web ports and S3 check each request, and may be behind an ingress or a load balancer.
    - ports: [{port: 19999}, {port: 30000}{{ if .Values.s3.enabled }}, {port: 39999}{{ end }}]
{{- end }}
