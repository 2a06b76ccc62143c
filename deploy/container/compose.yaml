# Three nodes and a proxy on one host. Clients connect to 127.0.0.1:11300.
#
#   docker build -f deploy/container/Dockerfile -t coolbeans .
#   docker compose -f deploy/container/compose.yaml up --detach
#   docker compose -f deploy/container/compose.yaml exec proxy coolbeans status
#
# The nodes do not use TLS. Only the services of this file can reach them.
x-coolbeans: &coolbeans
  image: coolbeans
  pull_policy: never
  # on-failure would not start the containers after a reboot.
  restart: unless-stopped
  read_only: true
  stop_grace_period: 30s

services:
  n1:
    <<: *coolbeans
    command: >-
      coolbeans-node --name n1 --cluster n1=n1:11301,n2=n2:11301,n3=n3:11301 --listen 0.0.0.0:11301
      --data-dir /var/lib/coolbeans/node --http :11303 --insecure
    volumes: ["n1:/var/lib/coolbeans/node"]
  n2:
    <<: *coolbeans
    command: >-
      coolbeans-node --name n2 --cluster n1=n1:11301,n2=n2:11301,n3=n3:11301 --listen 0.0.0.0:11301
      --data-dir /var/lib/coolbeans/node --http :11303 --insecure
    volumes: ["n2:/var/lib/coolbeans/node"]
  n3:
    <<: *coolbeans
    command: >-
      coolbeans-node --name n3 --cluster n1=n1:11301,n2=n2:11301,n3=n3:11301 --listen 0.0.0.0:11301
      --data-dir /var/lib/coolbeans/node --http :11303 --insecure
    volumes: ["n3:/var/lib/coolbeans/node"]
  proxy:
    <<: *coolbeans
    command: >-
      coolbeans-proxy --nodes n1:11301,n2:11301,n3:11301 --state-dir /var/lib/coolbeans-proxy --http :11304
    volumes: ["proxy:/var/lib/coolbeans-proxy"]
    ports: ["127.0.0.1:11300:11300"]

volumes:
  n1:
  n2:
  n3:
  proxy:
