# docs/operations/kubernetes.md explains the chart. values.schema.json rejects unknown keys.

image:
  repository: ""          # required: where you pushed the image of deploy/container/Dockerfile
  tag: ""                 # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []         # such as [{name: registry}]

# The number of members: 3, 5 or 7. They tolerate 1, 2 or 3 failures.
replicas: 3

clusterDomain: cluster.local

# Mutual TLS between nodes, proxies and the command line. The beanstalkd port is always plain text.
tls:
  source: ""              # required: cert-manager, secret or insecure
  mode: require           # allow, prefer, require: the steps for turning on TLS in a running cluster
  # One Secret for each role, with the keys tls.crt, tls.key and ca.crt. Default: RELEASE-coolbeans-ROLE-tls.
  secrets:
    node: ""
    proxy: ""
    operator: ""
  certManager:
    # Default: the chart creates a CA for this cluster. Whoever can use the issuer can act as a node.
    issuerRef: {}
    duration: 2160h

node:
  # The size and class cannot be changed by an upgrade.
  storage:
    size: 10Gi
    className: ""         # default: the default StorageClass
  # Options of coolbeans-node, such as {max-jobs: 1000000}.
  options: {}
  # required: one member on each host. preferred: members may share a host, and then fail together.
  antiAffinity: required
  # A new pod is not ready before this time, so updates and drains wait. Keep it as long as DNS caches an address.
  readyDelaySeconds: 30
  # A member that the quorum needs delays its stop for up to this time, less 20 seconds.
  terminationGracePeriodSeconds: 120
  # The node sizes its caches from the memory limit, and refuses puts before it reaches the limit.
  resources:
    requests: {cpu: 250m, memory: 1Gi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

proxy:
  replicas: 2
  # required: who may use the clients' ports, which have no authentication. Either a list of NetworkPolicy peers, such as
  # [{podSelector: {matchLabels: {queue: client}}}], or off if you have your own policy.
  networkPolicy: ""
  # Options of coolbeans-proxy, such as {max-job-size: 1048576}.
  options: {}
  # Ports that each serve one coolbeans namespace, such as [{name: shop, port: 11310, may: put+read, maxClients: 500, putRate: 1000}].
  namespaces: []
  # Keeps port 11300, which sees all namespaces, open beside them. The dashboard needs it.
  allNamespacesPort: false
  # A terminating proxy accepts connections for this long, until the Service no longer routes to it.
  stopDelaySeconds: 5
  # Workers then get this long to finish their reserved jobs.
  drainSeconds: 20
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}

# Any uid works. On OpenShift, set these three to null.
podSecurityContext:
  runAsUser: 11300
  runAsGroup: 11300
  fsGroup: 11300

# For the containers that run the command line: `admit`, the check before an upgrade, backups and the dashboard.
toolResources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 256Mi}

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

backup:
  enabled: false
  claimName: ""           # an existing PersistentVolumeClaim
  schedule: "0 * * * *"
  keep: 24                # older files are deleted after a successful backup
  timeoutSeconds: 3000

# The dashboard, for an Ingress that adds TLS and forwards to port 11305 of the Service RELEASE-coolbeans-dashboard.
dashboard:
  enabled: false
  publicUrl: ""           # such as https://ops.example.com/queue
  secretName: ""          # an existing Secret with the key `users` (htpasswd), or with userHeader the key `secret`
  userHeader: ""          # the header with the user's name, if the Ingress does the login
  admins: []              # all other users are read-only
