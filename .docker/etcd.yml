# Real etcd in place of our server:
#
#   docker compose -f docker-compose.yml -f .docker/etcd.yml up --abort-on-container-exit --exit-code-from harness
#
# ETCD_IMAGE names the image, any that has `etcd` on its path; by default it is the one that `.docker/build-images etcd`
# makes of Debian's package. It is run as it is, without any capability.
services:
  harness:
    command: "${ASSAY_COMMAND:-run --cluster compose --store etcd} ${ASSAY_ARGS:---time-limit 90s}"
