{{- if kindIs "slice" .Values.proxy.networkPolicy }}
{{- $ports := list }}
{{- if include "coolbeans.hasOrdinaryPort" . }}
{{- $ports = append $ports (dict "port" 11300) }}
{{- end }}
{{- range .Values.proxy.namespaces }}
{{- $ports = append $ports (dict "port" (int .port)) }}
{{- end }}
{{- $selector := include "coolbeans.selector" (list $ "proxy") | fromYaml }}
# It selects only the proxies. The nodes' ports have TLS, and sidecars in any pod connect to them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "coolbeans.name" . }}-proxy
  labels:
    {{- include "coolbeans.labels" (list $ "proxy") | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{ toJson $selector }}
  policyTypes: [Ingress]
  ingress:
    - ports: {{ toJson $ports }}
      from:
        # The release's own pods, such as the dashboard. An empty list would admit everyone.
        - podSelector:
            matchLabels: {{ omit $selector "app.kubernetes.io/component" | toJson }}
        {{- range .Values.proxy.networkPolicy }}
        - {{ toJson . }}
        {{- end }}
    # Probes and metrics, which show no job.
    - ports: [{port: 11304}]
{{- end }}
