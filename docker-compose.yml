# Fault runs on docker. Build the images first: .docker/build-images
#
#   docker compose up --abort-on-container-exit --exit-code-from harness
#   docker compose down --volumes
#
# (with docker-compose 1.29: the same with a hyphen.) The exit status is the verdict, the report is in ./assay-results/latest.
# In a job of GitHub's: `cat assay-results/latest/summary.md >>"$GITHUB_STEP_SUMMARY"` puts the summary on the job's page.
# `assay run --cluster compose` does all of this by itself, in a project and a subnet of its own.
#
#   ASSAY_ARGS            more arguments of `assay run`, such as "--nodes 5 --time-limit 120s --seed 7"
#   COMPOSE_PROJECT_NAME  and ASSAY_SUBNET, the first three numbers of a /24: other ones for each of two runs at once
#   SERVER_IMAGE          an image of our server; default assay-server:dev
#   ETCD_IMAGE            an image of etcd, for `-f docker-compose.yml -f .docker/etcd.yml`
#   DOCKER_SOCKET         where the docker daemon listens, if not at /var/run/docker.sock
#
# n1 to n5 are machines. A machine holds a node's address, its disk, and the iptables rules that cut its links; the
# node's server runs in a container of its own, nI-server, which shares the machine's network and volume. The harness
# makes those containers (three by default, see --nodes), since it kills them and starts them again: compose would
# take the first kill for the end of the run. A machine outlives its server, so that a link can be cut, and the cut
# be proved, whatever the server is doing; and the server, ours or an unchanged etcd, needs no capability at all.

x-machine: &machine
  image: "${HARNESS_IMAGE:-assay-harness:dev}"
  command: [machine]
  # For the rules of its own network, the port of probes, and to clear a volume that a server has written as another user.
  cap_drop: [ALL]
  cap_add: [NET_ADMIN, NET_BIND_SERVICE, DAC_OVERRIDE]
  labels: &labels {assay.owner: "${ASSAY_OWNER:-compose}"}
  stop_grace_period: 2s
  restart: "no"

services:
  n1:
    <<: *machine
    container_name: "${COMPOSE_PROJECT_NAME:-assay}-n1"
    networks: {net: {ipv4_address: "${ASSAY_SUBNET:-10.213.0}.11"}}
    volumes: ["d1:/data"]
  n2:
    <<: *machine
    container_name: "${COMPOSE_PROJECT_NAME:-assay}-n2"
    networks: {net: {ipv4_address: "${ASSAY_SUBNET:-10.213.0}.12"}}
    volumes: ["d2:/data"]
  n3:
    <<: *machine
    container_name: "${COMPOSE_PROJECT_NAME:-assay}-n3"
    networks: {net: {ipv4_address: "${ASSAY_SUBNET:-10.213.0}.13"}}
    volumes: ["d3:/data"]
  n4:
    <<: *machine
    container_name: "${COMPOSE_PROJECT_NAME:-assay}-n4"
    networks: {net: {ipv4_address: "${ASSAY_SUBNET:-10.213.0}.14"}}
    volumes: ["d4:/data"]
  n5:
    <<: *machine
    container_name: "${COMPOSE_PROJECT_NAME:-assay}-n5"
    networks: {net: {ipv4_address: "${ASSAY_SUBNET:-10.213.0}.15"}}
    volumes: ["d5:/data"]

  # Clients, faults, checkers and report. On the network of the nodes: nothing outside ever dials a node.
  harness:
    image: "${HARNESS_IMAGE:-assay-harness:dev}"
    container_name: "${COMPOSE_PROJECT_NAME:-assay}-harness"
    command: "${ASSAY_COMMAND:-run --cluster compose} ${ASSAY_ARGS:---time-limit 90s}"
    environment:
      ASSAY_COMPOSE: inside
      ASSAY_PROGRAM: "${ASSAY_PROGRAM:-assay}"
      ASSAY_STORE: "${ASSAY_STORE_INSIDE:-/assay/assay-results}"
      SERVER_IMAGE: "${SERVER_IMAGE:-}"
      ETCD_IMAGE: "${ETCD_IMAGE:-}"
    depends_on: [n1, n2, n3, n4, n5]
    networks: {net: {ipv4_address: "${ASSAY_SUBNET:-10.213.0}.2"}}
    working_dir: "${ASSAY_DIR:-/assay}"
    volumes:
      - "${ASSAY_STORE:-./assay-results}:${ASSAY_STORE_INSIDE:-/assay/assay-results}"
      - "${DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock"
    security_opt: ["label=disable"]
    labels: *labels
    # Time to heal, to end the servers, and to write down what there is.
    stop_grace_period: 40s
    restart: "no"

volumes:
  d1: {labels: *labels}
  d2: {labels: *labels}
  d3: {labels: *labels}
  d4: {labels: *labels}
  d5: {labels: *labels}

networks:
  net:
    internal: true
    labels: *labels
    ipam: {config: [{subnet: "${ASSAY_SUBNET:-10.213.0}.0/24"}]}
