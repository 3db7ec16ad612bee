# Four nodes on one network, as four hosts would run them:
#   export KITH_SECRET=$(openssl rand -hex 32)
#   docker compose -f dist/container/compose.yaml up --build --detach
#   docker compose -f dist/container/compose.yaml exec seed kith devices
#
# All nodes are alike; seed is only the first address that the others connect to. Each keeps its key in its own
# volume, so it keeps its identity when its container is recreated.
#
# On several hosts: run seed on one, with "ports: [8100:8100]" and, because others cannot reach its container
# address, KITH__NETWORK__CONTROLLER__LISTEN__ADVERTISE: '["203.0.113.7:8100"]'. Do the same on each other host,
# with its own address and the seed's address in TARGET__CONNECT.
#
# To keep the secret in a file instead of the environment, write [network] secret = "…", readable by user
# 65532, mount that file at /etc/kith/network/default.toml and add command: [-c, /etc/kith].
name: kith

x-node: &node
  image: kith
  build:
    context: ../..
    dockerfile: dist/container/Containerfile
  networks: [mesh]
  # Unlike on-failure, this also restarts it after a reboot. Docker backs off for up to a minute.
  restart: unless-stopped
  stop_grace_period: 15s
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]
  mem_limit: 512m
  pids_limit: 256
  ulimits:
    nofile: 65536

x-environment: &environment
  KITH__NETWORK__SECRET: ${KITH_SECRET:?the first lines of compose.yaml say how to make one}
  RUST_LOG: info

x-joins: &joins
  <<: *environment
  KITH__NETWORK__CONTROLLER__TARGET__CONNECT: '["seed:8100"]'

services:
  seed:
    <<: *node
    environment:
      <<: *environment
      KITH__LABEL: seed
    volumes: ["seed:/var/lib/kith"]
  one:
    <<: *node
    depends_on: {seed: {condition: service_healthy}}
    environment:
      <<: *joins
      KITH__LABEL: one
    volumes: ["one:/var/lib/kith"]
  two:
    <<: *node
    depends_on: {seed: {condition: service_healthy}}
    environment:
      <<: *joins
      KITH__LABEL: two
    volumes: ["two:/var/lib/kith"]
  three:
    <<: *node
    depends_on: {seed: {condition: service_healthy}}
    environment:
      <<: *joins
      KITH__LABEL: three
    volumes: ["three:/var/lib/kith"]

networks:
  mesh:

volumes:
  seed:
  one:
  two:
  three:
