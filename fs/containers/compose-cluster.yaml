# A trial cluster of three nodes on one machine, with S3 on the ports 9001 to 9003. See containers.md in the manual.
#
#   docker run --rm localhost/toystore toystore secret > secret
#   export TOYSTORE_ACCESS_KEY=admin TOYSTORE_SECRET_KEY=...
#   docker compose -f compose-cluster.yaml up -d
#   docker compose -f compose-cluster.yaml exec node1 toystore status --wait 60
x-node: &node
  image: localhost/toystore:latest
  restart: unless-stopped
  stop_grace_period: 60s
  secrets: [secret]
  read_only: true
  cap_drop: [ALL]

x-environment: &environment
  TOYSTORE_SEED: node1,node2,node3
  TOYSTORE_EXPECT: "3"
  TOYSTORE_SECRET_FILE: /run/secrets/secret
  TOYSTORE_ACCESS_KEY: ${TOYSTORE_ACCESS_KEY:-}
  TOYSTORE_SECRET_KEY: ${TOYSTORE_SECRET_KEY:-}

services:
  node1:
    <<: *node
    environment: {<<: *environment, TOYSTORE_NAME: node1}
    ports: ["9001:9000"]
    volumes: ["node1:/data", "scratch:/var/tmp"]
  node2:
    <<: *node
    environment: {<<: *environment, TOYSTORE_NAME: node2}
    ports: ["9002:9000"]
    volumes: ["node2:/data", "scratch:/var/tmp"]
  node3:
    <<: *node
    environment: {<<: *environment, TOYSTORE_NAME: node3}
    ports: ["9003:9000"]
    volumes: ["node3:/data", "scratch:/var/tmp"]

secrets:
  secret:
    file: ./secret

volumes:
  node1:
  node2:
  node3:
  scratch: # for the temporary files of large commands, such as backups
