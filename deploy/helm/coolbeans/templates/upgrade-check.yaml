{{- $name := include "coolbeans.name" . }}
{{- $spec := include "coolbeans.upgradeCheck" . }}
# Fails an upgrade or a rollback that would delete the pod of a member, or restart one that the quorum needs, or
# whose image is too new for the cluster.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* `helm template` renders an installation. kubectl then applies this as an ordinary Job, whose spec cannot change. */}}
  name: {{ $name }}-{{ .Release.IsInstall | ternary (printf "check-%s" (sha256sum $spec | trunc 8)) "upgrade-check" }}
  labels:
    {{- include "coolbeans.labels" (list $ "upgrade-check") | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
{{ $spec }}

{{- define "coolbeans.upgradeCheck" -}}
{{- $name := include "coolbeans.name" . -}}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    metadata:
      labels:
        {{- include "coolbeans.selector" (list $ "upgrade-check") | nindent 8 }}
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
              if ! members=$(coolbeans member list --timeout 5s 2>&1); then
                echo "$members"
                # The tool names the folder if it cannot load the certificate. The other texts are refusals in a handshake.
                if [ -e /etc/coolbeans/tls.crt ] && [ -e /etc/coolbeans/tool.conf ] &&
                   echo "$members" | grep -q -e /etc/coolbeans -e "this client's certificate" -e "not signed by a CA"; then
                  echo "Nothing can be checked with the certificate in the Secret {{ include "coolbeans.secret" (list $ "operator") }}."
                  echo "Renew or replace it, or add --no-hooks to continue without the check."
                  exit 1
                fi
                # The mounted list is still that of the running release. A rollback uses this hook as it was first rendered.
                if grep -qs '[ ,]{{ $name }}-{{ .Values.replicas }}\.' /etc/coolbeans/*.conf; then
                  echo "Cannot lower replicas to {{ .Values.replicas }}: no member replies. Repair the cluster first."
                  exit 1
                fi
                echo "No member replies, so nothing was checked. The change continues, because it may be the repair."
                echo "Without quorum the update replaces only the last pod. Delete the other node pods afterwards."
                exit 0
              fi
              plan=$(coolbeans upgrade-plan --timeout 5s 2>&1)
              if [ $? = 5 ]; then
                echo "$plan"
                echo "To stop all members: kubectl scale -n {{ .Release.Namespace }} statefulset/{{ $name }} --replicas=0"
                exit 1
              fi
              extra=$(echo "$members" | grep -o '^{{ $name }}-[{{ .Values.replicas }}-9] ' | sort -r)
              if [ -n "$extra" ]; then
                echo "replicas={{ .Values.replicas }} would delete the pods of members. Keep the current value, or remove these members first:"
                for member in $extra; do
                  echo "  kubectl exec -n {{ .Release.Namespace }} {{ $name }}-0 -c node -- coolbeans member remove --force $member"
                done
                exit 1
              fi
              if grep -qs {{ include "coolbeans.nodeDigest" . }} /etc/coolbeans/*.conf; then
                exit 0 # no node restarts
              fi
              {{ include "coolbeans.hasLeader" . }}
              # A rolling update begins with the last pod, even if another one is down.
              first=$(echo "$members" | grep -o '^{{ $name }}-[0-9]' | sort | tail -n 1)
              end=$(($(date +%s) + 30))
              until reason=$(coolbeans can-stop "$first" --timeout 3s) || ! has_leader; do
                if [ "$(date +%s)" -ge "$end" ]; then
                  echo "An update restarts $first first. Can it be stopped? $reason"
                  echo "Repair the cluster, or add --no-hooks if this change is the repair, and then delete the broken pod."
                  exit 1
                fi
                sleep 1
              done
          env:
            {{- include "coolbeans.identityVariable" . | nindent 12 }}
          volumeMounts:
            - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
      volumes:
        {{- /* The upgrade that turns on TLS creates the Secret only after this hook. */}}
        {{- include "coolbeans.identityVolume" (list $ "operator" "optional") | nindent 8 }}
{{- end }}
