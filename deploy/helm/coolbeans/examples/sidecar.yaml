# An application with its own proxy at 127.0.0.1:11300, for the release `q` in the same namespace.
# Replace both images. With tls.source=insecure, remove the --tls flags and the volume.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 1
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 11300
        runAsGroup: 11300
        fsGroup: 11300
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        # With `restartPolicy: Always`, the proxy starts before the worker and stops after it.
        # The worker can therefore delete its last job while the pod terminates.
        - name: proxy
          restartPolicy: Always
          image: IMAGE:0.10.0
          command:
            - coolbeans-proxy
            - --nodes=$(NODES)
            - --listen=127.0.0.1:11300
            - --http=:11304
            - --tls-cert=/etc/coolbeans/tls.crt
            - --tls-key=/etc/coolbeans/tls.key
            - --tls-ca=/etc/coolbeans/ca.crt
          env:
            - {name: NODES, valueFrom: {configMapKeyRef: {name: q-coolbeans, key: nodes}}}
            - {name: COOLBEANS_INSTALLATION, value: kubernetes}
          startupProbe:
            httpGet: {path: /readyz, port: 11304}
            periodSeconds: 1
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: 11304}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: identity, mountPath: /etc/coolbeans, readOnly: true}
      containers:
        - name: worker
          image: WORKER_IMAGE
          securityContext: *restricted
      volumes:
        - name: identity
          secret: {secretName: q-coolbeans-proxy-tls, defaultMode: 288} # 0440
