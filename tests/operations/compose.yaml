# The store of store.toml in containers. $IMAGE only links /bin and /lib to /usr, which is that of this machine.
x-member: &member
  image: $IMAGE
  command: [/usr/bin/python3, /assay/tests/operations/member.py, "1"]
  volumes: ["/usr:/usr:ro", "../..:/assay:ro", "/data"]
x-environment: &environment
  IPS: 10.213.77.11 10.213.77.12 10.213.77.13
  JOINS: "no"
  PORT: "24690"
  DATA: /data
  BUG: none

services:
  db1:
    <<: *member
    environment: { <<: *environment, IP: 10.213.77.11 }
    networks: { default: { ipv4_address: 10.213.77.11 } }
  db2:
    <<: *member
    environment: { <<: *environment, IP: 10.213.77.12 }
    networks: { default: { ipv4_address: 10.213.77.12 } }
  db3:
    <<: *member
    environment: { <<: *environment, IP: 10.213.77.13 }
    networks: { default: { ipv4_address: 10.213.77.13 } }
  db4:
    <<: *member
    environment: { <<: *environment, IP: 10.213.77.14 }
    networks: { default: { ipv4_address: 10.213.77.14 } }
    restart: always
  db5:
    <<: *member
    environment: { <<: *environment, IP: 10.213.77.15 }
    networks: { default: { ipv4_address: 10.213.77.15 } }
    profiles: [later]

networks:
  default:
    ipam: { config: [{ subnet: 10.213.77.0/24 }] }
