# Three nodes on one host, without TLS: for development. See docs/guides/containers.md.
#
# To add a node, define a service raft-3 like the others, with its own hostname, port and empty volume.
# To remove one, run `raft config remove NAME`, and delete its service before the container restarts. Also drop it
# from RAFT_SERVER below.
name: raft

x-node: &node
  image: localhost/raft
  pull_policy: never
  command: [node, run]
  environment:
    RAFT_NODE_DATA_DIR: /var/lib/raft/data
    RAFT_NODE_IDENTITY_FROM_HOSTNAME: 'true'
    RAFT_NODE_AUTO_JOIN: 'true'
    # The initial members. Do not change this list when you add or remove a node.
    RAFT_NODE_PEERS: 1=http://raft-0:7600,2=http://raft-1:7600,3=http://raft-2:7600
    RAFT_NODE_JOIN: http://raft:7600
    RAFT_NODE_LISTEN: 0.0.0.0:7600
    RAFT_NODE_ADVERTISE: http://{hostname}:7600
    # Cloud disks and shared CPUs can stall for longer than the default of 250 ms.
    RAFT_NODE_ELECTION_TIMEOUT_MS: '1000'
    # Whoever can reach these containers can read and change everything.
    RAFT_NODE_INSECURE: 'true'
    # Keeps web pages away from the published ports. IP addresses, localhost and each node's own name also work.
    RAFT_NODE_ALLOWED_HOSTS: raft
    # For `docker compose exec raft-0 raft status` and other commands.
    RAFT_SERVER: http://raft-0:7600,http://raft-1:7600,http://raft-2:7600
  networks:
    default:
      # This name resolves to all nodes.
      aliases: [raft]
  healthcheck:
    # The image has no curl. This is a linearizable read, which unlike /readyz also succeeds during a join.
    test: [CMD, raft, kv, list, healthcheck/, --limit, '1', --server, 'http://127.0.0.1:7600', --timeout, '2']
    interval: 10s
    timeout: 5s
    start_period: 1m
  restart: unless-stopped
  # A leader hands over before it exits. Without this setting, Podman 4.3 sends SIGKILL at once.
  stop_grace_period: 30s
  # A process cannot exit during a DNS lookup. The name of a stopped node is passed on to the host's DNS servers, and
  # if they do not answer, the default timeouts outlast the grace period.
  dns_opt: ['timeout:1', 'attempts:1']
  # Each watch takes a file descriptor.
  ulimits: { nofile: 65536 }
  read_only: true
  # The log commands stage their input here. It takes memory, and they fail before they reach this limit.
  # Read a larger log from the host.
  tmpfs: ['/tmp:size=512m,mode=1777']
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']

services:
  raft-0:
    <<: *node
    hostname: raft-0
    ports: ['127.0.0.1:7600:7600']
    volumes: ['raft-0:/var/lib/raft']
  raft-1:
    <<: *node
    hostname: raft-1
    ports: ['127.0.0.1:7601:7600']
    volumes: ['raft-1:/var/lib/raft']
  raft-2:
    <<: *node
    hostname: raft-2
    ports: ['127.0.0.1:7602:7600']
    volumes: ['raft-2:/var/lib/raft']

volumes:
  raft-0:
  raft-1:
  raft-2:
