# Three members of etcd and an application, as an example for `assay run --compose-file`.
# `.docker/build-images etcd` makes the image.
version: "3.7"
x-etcd: &etcd
  image: ${ETCD_IMAGE:-assay-etcd:3.4.23}
  command: etcd
x-environment: &environment
  ETCD_INITIAL_CLUSTER: db1=http://db1:2380,db2=http://db2:2380,db3=http://db3:2380
  ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
  ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
services:
  db1:
    <<: *etcd
    environment:
      <<: *environment
      ETCD_NAME: db1
      ETCD_ADVERTISE_CLIENT_URLS: http://db1:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://db1:2380
  db2:
    <<: *etcd
    environment:
      <<: *environment
      ETCD_NAME: db2
      ETCD_ADVERTISE_CLIENT_URLS: http://db2:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://db2:2380
  db3:
    <<: *etcd
    environment:
      <<: *environment
      ETCD_NAME: db3
      ETCD_ADVERTISE_CLIENT_URLS: http://db3:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: http://db3:2380
  # Polls the health of the store, and ends with an error if it cannot connect.
  app:
    image: ${ETCD_IMAGE:-assay-etcd:3.4.23}
    depends_on: [db1]
    restart: on-failure
    command:
      - bash
      - -ec
      - while sleep 0.5; do exec 3<>/dev/tcp/db1/2379; printf 'GET /health HTTP/1.0\r\n\r\n' >&3; tail -n 1 <&3; echo; done
