{{- $name := include "coolbeans.name" . }}
{{- $selector := include "coolbeans.selector" (list $ "proxy") }}
{{- $labels := include "coolbeans.labels" (list $ "proxy") }}
{{- $hasOrdinaryPort := include "coolbeans.hasOrdinaryPort" . }}
# The beanstalkd port has no authentication, so the chart never exposes it outside Kubernetes.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  selector:
    {{- $selector | nindent 4 }}
  ports:
    {{- if $hasOrdinaryPort }}
    - {name: tcp-beanstalk, port: 11300, targetPort: beanstalk}
    {{- end }}
    {{- range .Values.proxy.namespaces }}
    - {name: tcp-{{ .port }}, port: {{ .port }}, targetPort: {{ include "coolbeans.namespacePort" . }}}
    {{- end }}
    - {name: http, port: 11304, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-proxy
  labels:
    {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-proxy
  labels:
    {{- $labels | nindent 4 }}
spec:
  replicas: {{ .Values.proxy.replicas }}
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      {{- include "coolbeans.podMetadata" (list $ "proxy") | nindent 6 }}
    spec:
      {{- include "coolbeans.pod" (list $ .Values.proxy) | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.proxy.stopDelaySeconds .Values.proxy.drainSeconds 5 }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- $selector | nindent 14 }}
      containers:
        - name: proxy
          {{- include "coolbeans.container" (list $ .Values.proxy.resources) | nindent 10 }}
          command:
            - coolbeans-proxy
            - --name=$(POD_NAME)
            - --nodes=$(NODES)
            - --http=:11304
            {{- /* On loopback it still serves the tool, through kubectl exec or port-forward. */}}
            - --listen={{ if $hasOrdinaryPort }}[::]{{ else }}127.0.0.1{{ end }}:11300
            {{- range .Values.proxy.namespaces }}
            - --namespace={{ .name }}=[::]:{{ .port }}{{ with .may }},may={{ . }}{{ end }}{{ with .maxClients }},max-clients={{ . }}{{ end }}{{ with .putRate }},put-rate={{ . }}{{ end }}
            {{- end }}
            - --drain-timeout={{ .Values.proxy.drainSeconds }}s
            {{- include "coolbeans.flags" (list $ "proxy") | trim | nindent 12 }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NODES, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: nodes}}}
            - {name: COOLBEANS_INSTALLATION, value: kubernetes}
          ports:
            {{- if $hasOrdinaryPort }}
            - {name: beanstalk, containerPort: 11300}
            {{- end }}
            {{- range .Values.proxy.namespaces }}
            - {name: {{ include "coolbeans.namespacePort" . }}, containerPort: {{ .port }}}
            {{- end }}
            - {name: http, containerPort: 11304}
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # An election must not take every proxy out of the Service: clients wait through it.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 5
          lifecycle:
            preStop:
              exec:
                command: [sleep, {{ quote .Values.proxy.stopDelaySeconds }}]
          volumeMounts:
            - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
      volumes:
        {{- include "coolbeans.identityVolume" (list $ "proxy") | nindent 8 }}
