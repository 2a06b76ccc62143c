{{- $name := include "coolbeans.name" . }}
{{- $members := list }}
{{- $nodes := list }}
{{- range until (int .Values.replicas) }}
{{- $address := printf "%s-%d.%s:11301" $name . (include "coolbeans.domain" $) }}
{{- $members = append $members (printf "%s-%d=%s" $name . $address) }}
{{- $nodes = append $nodes $address }}
{{- end }}
# The lists are not in the pod templates, so a change of `replicas` restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels:
    {{- include "coolbeans.labels" (list $ "node") | nindent 4 }}
data:
  # A cluster is bootstrapped only if every node of this list is empty. It must therefore name all replicas.
  cluster: {{ join "," $members }}
  nodes: {{ join "," $nodes }}
  tool.conf: |
    # For the upgrade check: {{ include "coolbeans.nodeDigest" . }}
    nodes = {{ join "," $nodes }}
    {{- if ne .Values.tls.source "insecure" }}
    tls-mode = {{ .Values.tls.mode }}
    {{- end }}
