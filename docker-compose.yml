# Runs three replicas in containers, on the same addresses and ports as "make up":
#
#   docker-compose up -d
#   docker-compose exec node1 quorumscale cluster status
#
# The image is built from source on first use. To use a release image instead:
#
#   docker load -i quorumscale-VERSION-image-amd64.tar.gz
#
# To use an existing binary in target/release:
#
#   docker build --target prebuilt -t quorumscale .
#
# Works with docker-compose 1.29 and with docker compose v2.

# The containers only need to use the network and write their data. They have no capabilities, cannot gain privileges,
# and run on a read-only root file system.
x-confined: &confined
  image: quorumscale
  build: .
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-replica: &replica
  <<: *confined
  # Docker publishes a port for only one container, and all three listen on 127.0.0.100:8080.
  network_mode: host
  # The health check could not kill the server if that were process 1.
  init: true
  # For the admin socket and for the profiler's temporary files (/debug/pprof/).
  tmpfs: ["/run/quorumscale:uid=65532,gid=65532,mode=0700,size=64k", "/tmp:size=64m"]
  depends_on:
    secret:
      condition: service_completed_successfully
  restart: unless-stopped
  # The first start forms the cluster, which requires all three replicas.
  healthcheck:
    # Docker doesn't restart an unhealthy container, so the check kills a server that has been stopped. One that is stuck
    # exits automatically.
    test:
      - CMD-SHELL
      - |
        quorumscale health && exit
        for pid in $$(pidof quorumscale); do grep -q '^State:.T' /proc/$$pid/status && kill -KILL $$pid; done
        exit 1
    interval: 2s
    timeout: 20s
    retries: 5
    start_period: 30s
  stop_grace_period: 135s

services:
  # Generates the shared cluster secret on the first run.
  secret:
    <<: *confined
    network_mode: none
    entrypoint: ["/bin/sh", "-c"]
    command:
      - |
        umask 077
        [ -s /etc/quorumscale/cluster/secret ] && exit
        quorumscale generate secret >/etc/quorumscale/cluster/secret.new
        mv /etc/quorumscale/cluster/secret.new /etc/quorumscale/cluster/secret
    volumes:
      - secret:/etc/quorumscale/cluster

  node1:
    <<: *replica
    environment:
      QUORUMSCALE_LISTEN_ADDR: 127.0.0.1:8080
      QUORUMSCALE_METRICS_LISTEN_ADDR: 127.0.0.1:9090
      QUORUMSCALE_CLUSTER_LISTEN_ADDR: 127.0.0.1:7946
    volumes:
      - ./cluster/compose/config.yaml:/etc/quorumscale/config.yaml:ro
      - secret:/etc/quorumscale/cluster:ro
      - node1:/var/lib/quorumscale

  node2:
    <<: *replica
    environment:
      QUORUMSCALE_LISTEN_ADDR: 127.0.0.2:8080
      QUORUMSCALE_METRICS_LISTEN_ADDR: 127.0.0.2:9090
      QUORUMSCALE_CLUSTER_LISTEN_ADDR: 127.0.0.2:7946
    volumes:
      - ./cluster/compose/config.yaml:/etc/quorumscale/config.yaml:ro
      - secret:/etc/quorumscale/cluster:ro
      - node2:/var/lib/quorumscale

  node3:
    <<: *replica
    environment:
      QUORUMSCALE_LISTEN_ADDR: 127.0.0.3:8080
      QUORUMSCALE_METRICS_LISTEN_ADDR: 127.0.0.3:9090
      QUORUMSCALE_CLUSTER_LISTEN_ADDR: 127.0.0.3:7946
    volumes:
      - ./cluster/compose/config.yaml:/etc/quorumscale/config.yaml:ro
      - secret:/etc/quorumscale/cluster:ro
      - node3:/var/lib/quorumscale

volumes:
  secret:
  node1:
  node2:
  node3:
