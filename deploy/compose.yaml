# Three d-engine nodes on one machine, for trying things out. Build the image as docs/deploy-a-cluster.md says, and run:
#
#   docker compose -f deploy/compose.yaml up -d
name: d-engine

# All nodes use these settings, at every start. Each node derives its id from its host name.
x-node: &node
  image: d-engine:0.7.0
  environment:
    D_ENGINE__CLUSTER__INITIAL_CLUSTER: "node-{1..3}:9081"
    # A node that has lost its volume rejoins automatically, once the old member has been silent for a minute.
    D_ENGINE__CLUSTER__REPLACE_AFTER_MS: "60000"
  # On SIGTERM, a node hands over its leadership and finishes its calls (close_timeout_ms, 5 s by default).
  stop_grace_period: 30s
  # With on-failure, a node would stay down after a reboot, because it exits cleanly at shutdown.
  restart: unless-stopped

services:
  node-1:
    <<: *node
    hostname: node-1
    ports: ["127.0.0.1:9081:9081"]
    volumes: ["node-1:/var/lib/d-engine"]
  node-2:
    <<: *node
    hostname: node-2
    ports: ["127.0.0.1:9082:9081"]
    volumes: ["node-2:/var/lib/d-engine"]
  node-3:
    <<: *node
    hostname: node-3
    ports: ["127.0.0.1:9083:9081"]
    volumes: ["node-3:/var/lib/d-engine"]

volumes:
  node-1:
  node-2:
  node-3:
