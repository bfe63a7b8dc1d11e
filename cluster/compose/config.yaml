# The configuration of all three replicas in docker-compose.yml, which gives each one its own loopback address.
server_url: http://127.0.0.100:8080

data_dir: /var/lib/quorumscale
unix_socket: /run/quorumscale/quorumscale.sock

cluster:
  secret_path: /etc/quorumscale/cluster/secret
  servers: [127.0.0.1, 127.0.0.2, 127.0.0.3]
  # All replicas listen on this address too.
  virtual_ip: 127.0.0.100
