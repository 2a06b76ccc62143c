{{- $name := include "coolbeans.name" . }}
{{- $selector := include "coolbeans.selector" (list $ "node") }}
{{- $labels := include "coolbeans.labels" (list $ "node") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels:
    {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  # No node is ready before it has found the others.
  publishNotReadyAddresses: true
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - {name: tcp-grpc, port: 11301, targetPort: grpc}
    - {name: tcp-raft, port: 11302, targetPort: raft}
    - {name: http, port: 11303, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      {{- include "coolbeans.podMetadata" (list $ "node") | nindent 6 }}
    spec:
      {{- include "coolbeans.pod" (list $ .Values.node) | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.node.terminationGracePeriodSeconds }}
      {{- $sameHost := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (fromYaml $selector)) }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.node.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ toJson $sameHost }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ toJson $sameHost }}}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{ toJson $sameHost.labelSelector }}
      containers:
        - name: node
          {{- include "coolbeans.container" (list $ .Values.node.resources) | nindent 10 }}
          command:
            - coolbeans-node
            - --name=$(POD_NAME)
            - --cluster=$(CLUSTER)
            - --data-dir=/var/lib/coolbeans/node
            - --listen=[::]:11301
            - --http=:11303
            {{- include "coolbeans.flags" (list $ "node") | trim | nindent 12 }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: CLUSTER, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: cluster}}}
            - {name: TMPDIR, value: /var/lib/coolbeans} # for `coolbeans restore -`
            {{- include "coolbeans.identityVariable" . | nindent 12 }}
          ports:
            - {name: grpc, containerPort: 11301}
            - {name: raft, containerPort: 11302}
            - {name: http, containerPort: 11303}
          # /livez also replies while the node loads its jobs, so no startup probe is needed.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Before Kubernetes 1.34, a Parallel StatefulSet ignores minReadySeconds.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            initialDelaySeconds: {{ .Values.node.readyDelaySeconds }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          lifecycle:
            # Rolling updates and `kubectl delete pod` ignore the disruption budget. This delays them while the
            # cluster has a leader and would lose quorum without this member. The maintenance lease lets only one
            # of several deleted pods pass, and lasts until the others see that it is down.
            preStop:
              exec:
                command:
                  - /bin/sh
                  - -c
                  - |
                    {{ include "coolbeans.hasLeader" . }}
                    end=$(($(date +%s) + {{ sub .Values.node.terminationGracePeriodSeconds 20 }}))
                    while [ "$(date +%s)" -lt "$end" ] &&
                      ! coolbeans stop-safely "$POD_NAME" --prepare --skip-config-check --lease 15s --timeout 5s &&
                      has_leader && coolbeans member list --timeout 3s | grep -q "^$POD_NAME "; do
                      sleep 1
                    done
          volumeMounts:
            - {name: data, mountPath: /var/lib/coolbeans}
            - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
        # Makes a node with an empty volume a member, if the others have quorum. For a node that has its data,
        # `member replace` changes nothing. A Helm hook cannot do this: `--wait` runs hooks after the pods are ready.
        - name: admit
          {{- include "coolbeans.container" (list $ .Values.toolResources) | nindent 10 }}
          command:
            - /bin/sh
            - -c
            - |
              trap 'exit 0' TERM
              {
                until coolbeans member replace --yes "$POD_NAME" "$POD_NAME=$POD_NAME.{{ include "coolbeans.domain" . }}:11301"; do
                  sleep 2
                done
                exec sleep infinity
              } &
              wait
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- include "coolbeans.identityVariable" . | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/coolbeans} # for `coolbeans set-aside` while the node cannot start
            - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
      volumes:
        {{- include "coolbeans.identityVolume" (list $ "node") | nindent 8 }}
  # Kubernetes forbids changes here, so the labels have no version.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.node.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.node.storage.size }}
