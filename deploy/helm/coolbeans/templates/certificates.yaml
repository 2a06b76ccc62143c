{{- if eq .Values.tls.source "cert-manager" }}
{{- $name := include "coolbeans.name" . }}
{{- $labels := include "coolbeans.labels" (list $ "tls") }}
{{- if not .Values.tls.certManager.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  labels:
    {{- $labels | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  labels:
    {{- $labels | nindent 4 }}
spec:
  isCA: true
  commonName: {{ $name }} CA
  secretName: {{ $name }}-ca
  duration: 175200h # 20 years
  # With a new CA key, renewed pods would reject the others.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: {{ $name }}-self-signed, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-ca
  labels:
    {{- $labels | nindent 4 }}
spec:
  ca: {secretName: {{ $name }}-ca}
{{- end }}
{{- range $role := list "node" "proxy" "operator" }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $role }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  commonName: {{ $name }} {{ $role }}
  uris: ["coolbeans://{{ $name }}/{{ $role }}/{{ $role }}"]
  usages: [digital signature, client auth{{ if eq $role "node" }}, server auth{{ end }}]
  secretName: {{ include "coolbeans.secret" (list $ $role) }}
  duration: {{ $.Values.tls.certManager.duration }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  issuerRef: {{ $.Values.tls.certManager.issuerRef | default (dict "name" (print $name "-ca") "kind" "Issuer") | toJson }}
{{- end }}
{{- end }}
