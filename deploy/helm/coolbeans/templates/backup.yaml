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
                  # The CronJob's policy does not hold back a job that was created by hand. Some volumes have no locks.
                  exec 9>>.lock
                  flock 9 || true
                  file=$(date -u +%Y%m%dT%H%M%SZ).backup
                  # The backup gets its name last, so that .cluster is true of every named one after any failure.
                  coolbeans backup --timeout 30s --overwrite .next
                  report=$(coolbeans verify .next)
                  echo "$report"
                  # A cluster that has started again empty must not rotate out the backups of its predecessor.
                  cluster=$(echo "$report" | sed -n 's/^of the cluster \([0-9a-f]*\) .*/\1/p')
                  # Unlike `test -e` and a glob, ls fails if it cannot read.
                  names=$(ls -A)
                  last=
                  if echo "$names" | grep -qxF .cluster; then
                    last=$(cat .cluster)
                    if [ "$last" != "$cluster" ]; then
                      mkdir -p "cluster-$last"
                      echo "$names" | sed -n '/^[0-9].*T.*Z\.backup$/p' | xargs -r mv -v -t "cluster-$last"
                    fi
                  fi
                  if [ "$last" != "$cluster" ]; then
                    echo "$cluster" | cat >.cluster.new # unlike echo, cat names the cause of a failure
                    sync -f .
                    mv .cluster.new .cluster
                  fi
                  mv -v .next "$file"
                  sync -f .
                  names=$(ls -r)
                  echo "$names" | sed -n '/^[0-9].*T.*Z\.backup$/p' | tail -n +{{ add1 .Values.backup.keep }} | xargs -r rm -v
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
