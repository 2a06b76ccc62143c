{{- /* The checks that values.schema.json cannot express with a clear message. */}}
{{- $name := include "coolbeans.name" . }}
{{- if not .Values.image.repository }}
{{- fail "image.repository is not set. Build deploy/container/Dockerfile, push the image, and add --set image.repository=REPOSITORY" }}
{{- end }}
{{- if not .Values.tls.source }}
{{- fail "tls.source is not set. Choose cert-manager, secret, or insecure if every pod that reaches the nodes is trusted" }}
{{- end }}
{{- if has .Values.proxy.networkPolicy (list "" nil) }}
{{- fail "proxy.networkPolicy is not set. The clients' ports have no authentication, so list who may use them, as in --set 'proxy.networkPolicy[0].podSelector.matchLabels.queue=client'. If you have your own policy, add --set proxy.networkPolicy=off" }}
{{- end }}
{{- if or (gt (len $name) 45) (not (regexMatch "^[a-z][-a-z0-9]*$" $name)) }}
{{- fail (printf "%s is not a valid prefix for the names of Services and CronJobs. Choose a release name of at most 35 characters that starts with a letter and has no dot" $name) }}
{{- end }}
{{- $secrets := list }}
{{- range list "node" "proxy" "operator" }}
{{- $secrets = append $secrets (include "coolbeans.secret" (list $ .)) }}
{{- end }}
{{- if ne (len (uniq $secrets)) 3 }}
{{- fail "tls.secrets names one Secret for two roles, which gives a pod more rights than it needs. Use one Secret for each role" }}
{{- end }}
{{- if and (eq .Values.tls.source "insecure") (or .Values.tls.certManager.issuerRef (compact (values .Values.tls.secrets))) }}
{{- fail "tls.source is insecure, so tls.secrets and tls.certManager.issuerRef would have no effect. Remove them, or change tls.source" }}
{{- end }}
{{- $ports := list 11300 11304 }}
{{- range .Values.proxy.namespaces }}
{{- if has (int .port) $ports }}
{{- fail (printf "proxy.namespaces: port %d is already in use. Give %s another one" (int .port) .name) }}
{{- end }}
{{- $ports = append $ports (int .port) }}
{{- end }}
{{- if and .Values.proxy.namespaces (.Values.dashboard).enabled (not .Values.proxy.allNamespacesPort) }}
{{- fail "The dashboard needs port 11300, which sees all namespaces. Set proxy.allNamespacesPort, which opens it to the peers of proxy.networkPolicy too" }}
{{- end }}
{{- if and .Values.backup.enabled (not .Values.backup.claimName) }}
{{- fail "backup.claimName is not set. Create a PersistentVolumeClaim for the backups, and add --set backup.claimName=NAME" }}
{{- end }}
{{- if and (.Values.dashboard).enabled (not (and .Values.dashboard.publicUrl .Values.dashboard.secretName .Values.proxy.replicas)) }}
{{- fail "The dashboard needs dashboard.publicUrl, dashboard.secretName, and proxy.replicas of at least 1" }}
{{- end }}
