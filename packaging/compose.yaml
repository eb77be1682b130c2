# A cluster of three nodes and a read replica on one machine:
#   head -c 18 /dev/urandom | base64 > packaging/rotabase-password
#   docker compose -f packaging/compose.yaml up --build --detach
#   psql "host=127.0.0.1 port=7432 user=rotabase dbname=rotabase"
# The console is at http://127.0.0.1:7480, for the role rotabase with that password.
name: rotabase

x-node: &node
  image: rotabase
  restart: unless-stopped
  stop_grace_period: 90s
  secrets: [rotabase-password]
  environment:
    # Browsers on this host connect through Docker's bridge networks.
    ROTABASE_CONSOLE_PLAIN_NETWORKS: 172.16.0.0/12,192.168.0.0/16

services:
  node1:
    <<: *node
    build:
      context: ..
      dockerfile: packaging/container/Containerfile
      args:
        ROTABASE_COMMIT:
    command: [start, --peer, "node1:7433"]
    ports: ["127.0.0.1:7432:7432", "127.0.0.1:7480:7480"]
    volumes: ["node1:/var/lib/rotabase"]
  node2:
    <<: *node
    command: [start, --peer, "node2:7433", --join, "node1:7433"]
    ports: ["127.0.0.1:7442:7432", "127.0.0.1:7490:7480"]
    volumes: ["node2:/var/lib/rotabase"]
  node3:
    <<: *node
    command: [start, --peer, "node3:7433", --join, "node1:7433"]
    ports: ["127.0.0.1:7452:7432", "127.0.0.1:7500:7480"]
    volumes: ["node3:/var/lib/rotabase"]
  replica:
    <<: *node
    command: [start, --replica-of, "node1:7432,node2:7432,node3:7432"]
    ports: ["127.0.0.1:7532:7432", "127.0.0.1:7580:7480"]
    volumes: ["replica:/var/lib/rotabase"]

volumes:
  node1:
  node2:
  node3:
  replica:

secrets:
  rotabase-password:
    file: ./rotabase-password
