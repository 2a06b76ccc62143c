{{- if .Values.backup.enabled }}
{{- $name := include "coolbeans.name" . }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels:
    {{- include "coolbeans.labels" (list $ "backup") | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: {{ int64 .Values.backup.timeoutSeconds }}
      template:
        metadata:
          labels:
            {{- include "coolbeans.selector" (list $ "backup") | nindent 12 }}
        spec:
          {{- include "coolbeans.pod" (list $ .Values.proxy) | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "coolbeans.container" (list $ .Values.toolResources) | nindent 14 }}
              command:
                - /bin/sh
                - -ec
                - |
                  mkdir -p /backups/{{ $name }}
                  cd /backups/{{ $name }}
                  file=$(date -u +%Y%m%dT%H%M%SZ).backup
                  coolbeans backup --timeout 30s "$file"
                  report=$(coolbeans verify "$file")
                  echo "$report"
                  # A cluster that has started again empty must not rotate out the backups of its predecessor.
                  cluster=$(echo "$report" | sed -n 's/^of the cluster \([0-9a-f]*\) .*/\1/p')
                  last=$(cat .cluster 2>/dev/null || echo "$cluster")
                  if [ "$last" != "$cluster" ]; then
                    mkdir -p "cluster-$last"
                    ls [0-9]*T*Z.backup | grep -vx "$file" | xargs -r mv -v -t "cluster-$last"
                  fi
                  echo "$cluster" >.cluster
                  ls -r [0-9]*T*Z.backup | tail -n +{{ add1 .Values.backup.keep }} | xargs -r rm -v
              env:
                {{- include "coolbeans.identityVariable" . | nindent 16 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ quote .Values.backup.claimName }}}
            {{- include "coolbeans.identityVolume" (list $ "operator") | nindent 12 }}
{{- end }}
