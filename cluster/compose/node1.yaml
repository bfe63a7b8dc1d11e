# Replica 1 of the three in docker-compose.yml, with the same addresses as in "make up".
server_url: http://127.0.0.100:8080
listen_addr: 127.0.0.1:8080
metrics_listen_addr: 127.0.0.1:9090

data_dir: /var/lib/quorumscale
unix_socket: /run/quorumscale/quorumscale.sock

cluster:
  id: 1
  listen_addr: 127.0.0.1:7946
  advertise_addr: 127.0.0.1:7946
  secret_path: /etc/quorumscale/cluster/secret
  client_addresses: [127.0.0.1]
  # All replicas listen on this address too.
  virtual_ip: 127.0.0.100
  # The initial members. This list is the same on all three replicas.
  peers:
    - { id: 1, address: "127.0.0.1:7946" }
    - { id: 2, address: "127.0.0.2:7946" }
    - { id: 3, address: "127.0.0.3:7946" }

derp:
  server:
    enabled: true
    listen_addr: 127.0.0.1:8443
    stun_listen_addr: 127.0.0.1:3478
    ipv4: 127.0.0.1
