# A cluster of three nodes and a read replica on one host:
#   packaging/release "$(packaging/build-portable)" dist
#   head -c 18 /dev/urandom | base64 > packaging/rotabase-password
#   head -c 32 /dev/urandom | base64 > packaging/rotabase-cluster-key
#   docker compose -f packaging/compose.yaml run --build --rm node1 init
#   docker compose -f packaging/compose.yaml up --detach
#   psql "host=127.0.0.1 port=7432 user=rotabase dbname=rotabase"
# The console is at http://127.0.0.1:7480, for the role rotabase with that password.
#
# `init` runs once, and creates one shard, which is fastest for three nodes. Write nodes need `init --shards 12` to share
# the load.
#
# `--profile write-nodes` adds three write nodes and turns the three full nodes into query nodes. Send INSERTs to
#   psql "host=127.0.0.1,127.0.0.1,127.0.0.1 port=7632,7642,7652 user=rotabase dbname=rotabase"
# Other containers reach the write nodes at write:7432, and the full nodes at query:7432.
name: rotabase

x-node: &node
  image: rotabase
  restart: unless-stopped
  stop_grace_period: 90s
  secrets: [rotabase-password, rotabase-cluster-key]
  environment:
    ROTABASE_CLUSTER_KEY: /run/secrets/rotabase-cluster-key
    # Browsers on this host connect through Docker's bridge networks.
    ROTABASE_CONSOLE_PLAIN_NETWORKS: &bridges 172.16.0.0/12,192.168.0.0/16

x-full-node: &full-node
  <<: *node
  networks: { default: { aliases: [query] } }

x-write-node: &write-node
  <<: *node
  profiles: [write-nodes]
  networks: { default: { aliases: [write] } }

services:
  node1:
    <<: *full-node
    build:
      context: ..
      dockerfile: packaging/container/Containerfile
    command: [start, --peer, "node1:7433"]
    ports: ["127.0.0.1:7432:7432", "127.0.0.1:7480:7480"]
    volumes: ["node1:/var/lib/rotabase"]
  node2:
    <<: *full-node
    command: [start, --peer, "node2:7433", --join, "node1:7433"]
    ports: ["127.0.0.1:7442:7432", "127.0.0.1:7490:7480"]
    volumes: ["node2:/var/lib/rotabase"]
  node3:
    <<: *full-node
    command: [start, --peer, "node3:7433", --join, "node1:7433"]
    ports: ["127.0.0.1:7452:7432", "127.0.0.1:7500:7480"]
    volumes: ["node3:/var/lib/rotabase"]
  replica:
    <<: *node
    command: [start, --replica-of, "node1:7432,node2:7432,node3:7432"]
    secrets: [rotabase-password]
    environment:
      ROTABASE_CONSOLE_PLAIN_NETWORKS: *bridges
    ports: ["127.0.0.1:7532:7432", "127.0.0.1:7580:7480"]
    volumes: ["replica:/var/lib/rotabase"]
  write1:
    <<: *write-node
    command: [start, --node-type, write, --peer, "write1:7433", --join, "node1:7433"]
    ports: ["127.0.0.1:7632:7432", "127.0.0.1:7680:7480"]
    volumes: ["write1:/var/lib/rotabase"]
  write2:
    <<: *write-node
    command: [start, --node-type, write, --peer, "write2:7433", --join, "node1:7433"]
    ports: ["127.0.0.1:7642:7432", "127.0.0.1:7690:7480"]
    volumes: ["write2:/var/lib/rotabase"]
  write3:
    <<: *write-node
    command: [start, --node-type, write, --peer, "write3:7433", --join, "node1:7433"]
    ports: ["127.0.0.1:7652:7432", "127.0.0.1:7700:7480"]
    volumes: ["write3:/var/lib/rotabase"]
  drain:
    image: rotabase
    profiles: [write-nodes]
    restart: on-failure
    entrypoint: [/usr/lib/rotabase/drain-full-nodes, "node1:7433", "3", "3"]
    secrets: [rotabase-cluster-key]
    environment:
      ROTABASE_CLUSTER_KEY: /run/secrets/rotabase-cluster-key
    healthcheck: { disable: true }

volumes:
  node1:
  node2:
  node3:
  replica:
  write1:
  write2:
  write3:

secrets:
  rotabase-password:
    file: ./rotabase-password
  rotabase-cluster-key:
    file: ./rotabase-cluster-key
