{{/* No value overrides the name: a renamed StatefulSet would start a second cluster on new volumes. */}}
{{- define "coolbeans.name" -}}
{{ .Release.Name }}{{ if not (contains "coolbeans" .Release.Name) }}-coolbeans{{ end }}
{{- end }}

{{/* The domain of the members' host names. */}}
{{- define "coolbeans.domain" -}}
{{ include "coolbeans.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Not empty if the proxies serve port 11300 to other pods. */}}
{{- define "coolbeans.hasOrdinaryPort" -}}
{{ if or (not .Values.proxy.namespaces) .Values.proxy.allNamespacesPort }}yes{{ end }}
{{- end }}

{{/* The templates from here on take (list $ ARGUMENT). */}}

{{- define "coolbeans.selector" -}}
app.kubernetes.io/name: coolbeans
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "coolbeans.labels" -}}
{{ include "coolbeans.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* The metadata of the pods of `node` or `proxy`. */}}
{{- define "coolbeans.podMetadata" -}}
{{- $values := index (first .).Values (last .) -}}
labels:
  {{- merge (include "coolbeans.selector" . | fromYaml) $values.podLabels | toYaml | nindent 2 }}
{{- with $values.podAnnotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The common part of a pod's spec. The argument is .Values.node or .Values.proxy. */}}
{{- define "coolbeans.pod" -}}
{{- $root := first . -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
  fsGroupChangePolicy: OnRootMismatch
  {{- range $key, $id := $root.Values.podSecurityContext }}
  {{- if not (kindIs "invalid" $id) }}
  {{ $key }}: {{ int64 $id }}
  {{- end }}
  {{- end }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- range $key, $value := pick (last .) "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The common part of a container. The argument is its resources. */}}
{{- define "coolbeans.container" -}}
{{- $root := first . -}}
image: {{ printf "%s:%s" $root.Values.image.repository ($root.Values.image.tag | default $root.Chart.AppVersion) | quote }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources: {{ toJson (last .) }}
{{- end }}

{{/* The name of a role's Secret. */}}
{{- define "coolbeans.secret" -}}
{{ index (first .).Values.tls.secrets (last .) | default (printf "%s-%s-tls" (include "coolbeans.name" (first .)) (last .)) }}
{{- end }}

{{/* Names the port of an item of proxy.namespaces. A Service then skips old pods that have another namespace there. */}}
{{- define "coolbeans.namespacePort" -}}
ns-{{ .port }}-{{ sha256sum .name | trunc 6 }}
{{- end }}

{{/* A daemon's TLS flags and `options`. The argument is `node` or `proxy`. */}}
{{- define "coolbeans.flags" -}}
{{- $values := (first .).Values -}}
{{- if ne $values.tls.source "insecure" }}
- --tls-cert=/etc/coolbeans/tls.crt
- --tls-key=/etc/coolbeans/tls.key
- --tls-ca=/etc/coolbeans/ca.crt
- --tls-mode={{ $values.tls.mode }}
{{- else if eq (last .) "node" }}
- --insecure
{{- end }}
{{- range $key, $value := (index $values (last .)).options }}
{{- if not (kindIs "bool" $value) }}
{{- /* Helm reads numbers as floats, and would print a million as 1e+06. */}}
- {{ printf "--%s=%v" $key (kindIs "float64" $value | ternary (int64 $value) $value) | quote }}
{{- else if $value }}
- --{{ $key }}
{{- end }}
{{- end }}
{{- end }}

{{/*
The volume for /etc/coolbeans: the certificate of a role, and the nodes for the command line. Without TLS the command
line reads them from proxy.conf. A third argument makes the sources optional.
*/}}
{{- define "coolbeans.identityVolume" -}}
{{- $root := first . -}}
{{- $hasTls := ne $root.Values.tls.source "insecure" -}}
- name: identity
  projected:
    defaultMode: 288 # 0440
    sources:
      - configMap:
          name: {{ include "coolbeans.name" $root }}
          optional: {{ eq (len .) 3 }}
          items: [{key: tool.conf, path: {{ $hasTls | ternary "tool.conf" "proxy.conf" }}}]
      {{- if $hasTls }}
      - secret:
          name: {{ include "coolbeans.secret" (slice . 0 2) }}
          optional: {{ eq (len .) 3 }}
          items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]
      {{- end }}
{{- end }}

{{/* The variables with which the command line finds that volume, and the programs choose their advice. Takes $. */}}
{{- define "coolbeans.identityVariable" -}}
- {name: COOLBEANS_IDENTITY, value: {{ eq .Values.tls.source "insecure" | ternary "none" "/etc/coolbeans" }}}
- {name: COOLBEANS_INSTALLATION, value: kubernetes}
{{- end }}

{{/* A shell function. It tries twice, because an election is no reason to skip a check. */}}
{{- define "coolbeans.hasLeader" -}}
has_leader() { coolbeans status --timeout 3s || { sleep 3 && coolbeans status --timeout 3s; }; } >/dev/null
{{- end }}

{{/* A digest of what the nodes' pod template is made from. Takes $. */}}
{{- define "coolbeans.nodeDigest" -}}
{{ list .Chart.Version .Chart.AppVersion (omit .Values "replicas" "proxy" "backup" "dashboard" "serviceMonitor") | toJson | sha256sum }}
{{- end }}
