# A cluster of three nodes on one machine, for trying autoradio. See docs/operating/containers.md.
name: autoradio

x-node: &node
  build: .
  restart: unless-stopped
  stop_grace_period: 30s
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Lets the unprivileged daemon bind ports 53, 80 and 443 inside the container.
  sysctls:
    net.ipv4.ip_unprivileged_port_start: 0
  ulimits:
    nofile: 131072

services:
  node1:
    <<: *node
    hostname: node1
    environment:
      CREATE_CLUSTER: "true"
      INVITE_NODES: node2 node3
      # Used only if this node loses its data after it has created the cluster.
      JOIN_HOST: node2
    volumes: ["node1:/var/lib/autoradio", "join:/var/lib/autoradio-join"]
    ports: ["8081:80"]
    networks:
      cluster:
        ipv4_address: 172.29.53.11

  node2:
    <<: *node
    hostname: node2
    environment:
      JOIN_HOST: node1
    volumes: ["node2:/var/lib/autoradio", "join:/var/lib/autoradio-join"]
    ports: ["8082:80"]
    networks:
      cluster:
        ipv4_address: 172.29.53.12

  node3:
    <<: *node
    hostname: node3
    environment:
      JOIN_HOST: node1
    volumes: ["node3:/var/lib/autoradio", "join:/var/lib/autoradio-join"]
    ports: ["8083:80"]
    networks:
      cluster:
        ipv4_address: 172.29.53.13

# The addresses are fixed, because the nodes must find each other after all of them have restarted.
networks:
  cluster:
    ipam:
      config:
        - subnet: 172.29.53.0/24

volumes:
  node1:
  node2:
  node3:
  join:
