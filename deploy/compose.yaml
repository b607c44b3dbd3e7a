# Three masters and a worker on one machine: docker compose -f deploy/compose.yaml up --build
name: rockpool

# The under store, the same for masters and workers. Replace `under` by a folder that holds your
# files, or name a bucket below.
x-under: &under under:/srv/under

# The cluster key. A container with this volume is the superuser.
x-key: &key key:/etc/rockpool-security:ro

x-image: &image
  image: rockpool
  build:
    context: ..
    dockerfile: deploy/Dockerfile

x-daemon: &daemon
  <<: *image
  depends_on:
    key: {condition: service_completed_successfully}
  restart: on-failure
  # A daemon ends itself when a disk hangs, which a process with the id 1 cannot do.
  init: true
  # A worker persists its files for up to a minute.
  stop_grace_period: 75s
  volumes:
    # Cached blocks: a volume for each container. After `down`, new containers begin without them.
    - /var/lib/rockpool
    - *under
    - *key

x-settings: &settings
  # Any property, in capitals, with _ for . and -
  ALLUXIO_MASTER_EMBEDDED_JOURNAL_ADDRESSES: master-1:19200,master-2:19200,master-3:19200
  ALLUXIO_MASTER_MOUNT_TABLE_ROOT_UFS: /srv/under
  ROCKPOOL_SECURITY_DIR: /etc/rockpool-security

x-master-health: &master-health
  test: ["CMD", "node", "-e", "fetch('http://127.0.0.1:19999/healthz').then((answer) => process.exit(answer.ok ? 0 : 1), () => process.exit(1))"]
  start_period: 30s
  interval: 10s

services:
  # Generates the key at the first start, and ends.
  key:
    <<: *image
    command: security key
    volumes: ["key:/etc/rockpool-security"]
    environment: *settings
  master-1:
    <<: *daemon
    command: master
    hostname: master-1
    # Journal and metadata.
    volumes: ["master-1:/var/lib/rockpool", *under, *key]
    environment:
      <<: *settings
      ALLUXIO_MASTER_HOSTNAME: master-1
    healthcheck: *master-health
    ports: ["127.0.0.1:19999:19999"]
  master-2:
    <<: *daemon
    command: master
    hostname: master-2
    # Journal and metadata.
    volumes: ["master-2:/var/lib/rockpool", *under, *key]
    environment:
      <<: *settings
      ALLUXIO_MASTER_HOSTNAME: master-2
    healthcheck: *master-health
  master-3:
    <<: *daemon
    command: master
    hostname: master-3
    # Journal and metadata.
    volumes: ["master-3:/var/lib/rockpool", *under, *key]
    environment:
      <<: *settings
      ALLUXIO_MASTER_HOSTNAME: master-3
    healthcheck: *master-health
  # More of them: --scale worker=3
  worker:
    <<: *daemon
    command: worker
    # It persists its files first, for up to rockpool.worker.drain.timeout.
    stop_grace_period: 75s
    environment:
      <<: *settings
      ALLUXIO_WORKER_TIEREDSTORE_LEVEL0_DIRS_PATH: /var/lib/rockpool/cache
      ALLUXIO_WORKER_RAMDISK_SIZE: 4GB
    healthcheck:
      test: ["CMD", "node", "-e", "fetch('http://127.0.0.1:30000/healthz').then((answer) => process.exit(answer.ok ? 0 : 1), () => process.exit(1))"]
      start_period: 30s
      interval: 10s

volumes:
  key:
  under:
  master-1:
  master-2:
  master-3:
