# Three nodes on one machine, for trying Exonode out. The cluster has no principals and no TLS, so
# its ports are published on loopback only.
#
#   docker compose run --rm init         # once: create the cluster file
#   docker compose up -d                 # `docker compose --profile five up -d` adds two nodes
#
# If you give it a production cluster's file that is a week old, nodes with empty volumes wait: see docs/run/form.md.
#
# To run a command, use the service cli. With `docker compose exec`, the command would share a node's memory.
#
#   docker compose run --rm cli status
#
# To upgrade, set EXONODE_IMAGE, and take one node at a time. Without a name, Compose stops them all at once.
#
#   docker compose up -d --wait node1
#
# To back up, write a new file each time, since the shell empties an existing one first:
#
#   docker compose run --rm -T cli backup --out - > monday.backup
#   docker compose run --rm -T cli backup verify - < monday.backup
#
# To restore, verify the backup, and only then delete all data and the cluster file. The other nodes join node1:
#
#   docker compose run --rm -T cli backup verify - < monday.backup &&
#   docker compose --profile five down --volumes &&
#   docker compose run --rm -T restore < monday.backup &&
#   docker compose up -d
#
# The service backup adds the new entries to ./backups each minute, unencrypted. BACKUP_DIR can name another directory,
# such as a share. Create it for the image's user: `sudo install -d -m 700 -o 65532 -g 65532 backups`.
# To start that service:
#
#   docker compose up -d backup
#
# To go back to that backup, verify it, and only then delete all data and the cluster file. Afterwards, start the service again.
#
#   docker compose run --rm -T verify-directory &&
#   docker compose --profile five --profile backup down --volumes &&
#   docker compose run --rm -T restore-directory &&
#   docker compose up -d
#
# To choose a series or a time, first export these variables, and unset them afterwards. After an earlier restore, the series
# may have different histories. The verification then only warns, but the restore needs a name.
#
#   export RESTORE_SERIES=20270310T080000Z-k3w7q2ab RESTORE_FLAGS='--until 2027-03-12T09:00:00Z'
#
# For an encrypted series, add `--identity -` to RESTORE_FLAGS, and `< backup.key` after both services' names.

x-container: &container
  image: ${EXONODE_IMAGE:-exonode:0.6.0-dev}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# A command's temporary files can grow with the chain, so its /tmp is a volume, which --rm deletes.
x-command: &command
  <<: *container
  logging: {driver: none} # or Docker would keep a copy of each backup

x-node: &node
  <<: *container
  tmpfs: ["/tmp:size=64m"] # counts as the node's memory
  command: [serve, --data-dir=/var/lib/exonode, --seeds=peers, --bootstrap-expect=3, "--api-listen=0.0.0.0:7482", --api-insecure]
  environment:
    EXONODE_HOLD_RULES: ${EXONODE_HOLD_RULES:-false} # true keeps an upgrade reversible
  restart: unless-stopped
  stop_grace_period: 30s
  networks:
    default:
      aliases: [peers] # resolves to all running nodes
  # Once a node is healthy, you can restart or replace the next one. The check also works with TLS and principals.
  healthcheck:
    test: [CMD, exonode, ready, --timeout=3s]
    interval: 5s
    start_period: 5m # a replacement waits until its predecessor is removed

x-joining-node: &joining-node
  <<: *node
  command: [serve, --data-dir=/var/lib/exonode, --seeds=peers, "--api-listen=0.0.0.0:7482", --api-insecure]
  profiles: [five]

services:
  init:
    <<: *container
    command: [init, --environment=development]
    profiles: [init]
    network_mode: none
    volumes: ["config:/etc/exonode"]
  cli:
    <<: *command
    profiles: [cli]
    environment:
      EXONODE_ADDR: node1:7482,node2:7482,node3:7482
    volumes: [/tmp]
  restore:
    <<: *command
    command: [restore, "-", --data-dir=/var/lib/exonode, --cluster=cluster.json]
    profiles: [restore]
    network_mode: none
    volumes: ["config:/etc/exonode", "data1:/var/lib/exonode", /tmp]
  # The backups aren't in a volume, because `down --volumes` would delete them. Give no node their directory.
  backup:
    <<: *container
    command: [backup, follow, /backups, --keep=30d]
    profiles: [backup]
    environment:
      EXONODE_ADDR: node1:7482,node2:7482,node3:7482
    restart: unless-stopped
    stop_grace_period: 30s # it writes a last part
    volumes: ["${BACKUP_DIR:-./backups}:/backups", /tmp]
  # These two commands are strings, so that Compose splits RESTORE_FLAGS into words.
  verify-directory:
    <<: *command
    command: backup verify /backups/${RESTORE_SERIES:-} ${RESTORE_FLAGS:-}
    profiles: [restore]
    network_mode: none
    volumes: ["${BACKUP_DIR:-./backups}:/backups", /tmp]
  restore-directory:
    <<: *command
    command: restore /backups/${RESTORE_SERIES:-} ${RESTORE_FLAGS:-} --data-dir=/var/lib/exonode --cluster=cluster.json
    profiles: [restore]
    network_mode: none
    volumes: ["config:/etc/exonode", "data1:/var/lib/exonode", "${BACKUP_DIR:-./backups}:/backups", /tmp]
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:${PORT1:-7482}:7482"]
    volumes: ["config:/etc/exonode:ro", "data1:/var/lib/exonode"]
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:${PORT2:-7492}:7482"]
    volumes: ["config:/etc/exonode:ro", "data2:/var/lib/exonode"]
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:${PORT3:-7502}:7482"]
    volumes: ["config:/etc/exonode:ro", "data3:/var/lib/exonode"]
  node4:
    <<: *joining-node
    hostname: node4
    ports: ["127.0.0.1:${PORT4:-7512}:7482"]
    volumes: ["config:/etc/exonode:ro", "data4:/var/lib/exonode"]
  node5:
    <<: *joining-node
    hostname: node5
    ports: ["127.0.0.1:${PORT5:-7522}:7482"]
    volumes: ["config:/etc/exonode:ro", "data5:/var/lib/exonode"]

volumes:
  config:
  data1:
  data2:
  data3:
  data4:
  data5:
