# Replica 1 of three. Each has its own loopback address, to simulate three
# servers. Paths are relative to this file.
server_url: http://127.0.0.100:8080
listen_addr: 127.0.0.1:8080
metrics_listen_addr: 127.0.0.1:9090

data_dir: ../run/node1
unix_socket: ../run/node1/quorumscale.sock

cluster:
  listen_addr: 127.0.0.1:7946
  advertise_addr: 127.0.0.1:7946
  secret_path: ../run/node1/secret
  client_addresses: [127.0.0.1]
  # All replicas listen on this address too.
  virtual_ip: 127.0.0.100
  servers: [127.0.0.1, 127.0.0.2, 127.0.0.3]

derp:
  server:
    enabled: true
    listen_addr: 127.0.0.1:8443
    stun_listen_addr: 127.0.0.1:3478
    ipv4: 127.0.0.1
