{{- if (.Values.dashboard).enabled }}
{{- $name := include "coolbeans.name" . }}
{{- $selector := include "coolbeans.selector" (list $ "dashboard") }}
{{- $labels := include "coolbeans.labels" (list $ "dashboard") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-dashboard
  labels:
    {{- $labels | nindent 4 }}
spec:
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - {name: http-dashboard, port: 11305, targetPort: dashboard}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-dashboard
  labels:
    {{- $labels | nindent 4 }}
spec:
  replicas: 1 # sessions and graphs are in its memory
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $selector | nindent 8 }}
    spec:
      {{- include "coolbeans.pod" (list $ .Values.proxy) | nindent 6 }}
      containers:
        - name: dashboard
          {{- include "coolbeans.container" (list $ .Values.toolResources) | nindent 10 }}
          command:
            - coolbeans
            - dashboard
            - --proxy={{ $name }}:11300
            - --listen=[::]:11305
            {{- with .Values.dashboard }}
            - {{ print "--public-url=" .publicUrl | quote }}
            - {{ print "--admins=" (join "," .admins) | quote }}
            {{- if .userHeader }}
            - {{ print "--user-header=" .userHeader | quote }}
            - --secret-file=/etc/dashboard/secret
            {{- else }}
            - --users=/etc/dashboard/users
            {{- end }}
            {{- end }}
          env:
            {{- include "coolbeans.identityVariable" . | nindent 12 }}
          ports:
            - {name: dashboard, containerPort: 11305}
          readinessProbe:
            httpGet: {path: /livez, port: dashboard}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
            - {name: login, mountPath: /etc/dashboard, readOnly: true}
      volumes:
        - name: login
          secret: {secretName: {{ quote .Values.dashboard.secretName }}, defaultMode: 288} # 0440
        {{- include "coolbeans.identityVolume" (list $ "operator") | nindent 8 }}
{{- end }}
