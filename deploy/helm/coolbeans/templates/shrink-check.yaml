{{- $name := include "coolbeans.name" . }}
{{- /* `lookup` finds nothing under `helm template`. */}}
{{- $running := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
# Fails an upgrade or a rollback that would delete the pod of a member.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shrink-check
  labels:
    {{- include "coolbeans.labels" (list $ "shrink-check") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- include "coolbeans.selector" (list $ "shrink-check") | nindent 8 }}
    spec:
      {{- include "coolbeans.pod" (list $ .Values.proxy) | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "coolbeans.container" (list $ .Values.toolResources) | nindent 10 }}
          command:
            - /bin/sh
            - -c
            - |
              if ! members=$(coolbeans member list --timeout 5s); then
              {{- if gt (int $running) (int .Values.replicas) }}
                echo "Cannot lower replicas to {{ .Values.replicas }}: no member replies. Repair the cluster first."
                exit 1
              {{- else }}
                echo "No member replies, so nothing was checked. The upgrade continues, because it may be the repair."
                exit 0
              {{- end }}
              fi
              extra=$(echo "$members" | grep -o '^{{ $name }}-[{{ .Values.replicas }}-9] ' | sort -r)
              [ -n "$extra" ] || exit 0
              echo "replicas={{ .Values.replicas }} would delete the pods of members. Keep the current value, or remove these members first:"
              for member in $extra; do
                echo "  kubectl exec -n {{ .Release.Namespace }} {{ $name }}-0 -c node -- coolbeans member remove --force $member"
              done
              exit 1
          env:
            {{- include "coolbeans.identityVariable" . | nindent 12 }}
          volumeMounts:
            - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
      volumes:
        {{- /* The upgrade that turns on TLS creates the Secret only after this hook. */}}
        {{- include "coolbeans.identityVolume" (list $ "operator" "optional") | nindent 8 }}
