image:
  repository: rotabase
  # The image tag. Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent

# The number of full nodes. Shards have three voters, or five after `rotabase cluster voters 5`.
# Before you lower it, run `rotabase cluster drain` for the nodes of the last pods, and afterwards `rotabase cluster remove`.
nodes: 3

# The shard count of a new database. Upgrades and added nodes keep the stored count. To change it, restore into a new
# release with `--shards` in `restore.arguments`.
# If null, it is 1, which needs the least CPU, but one node then processes all writes. Choose 16 if you may add full nodes
# to spread the writes, or 12 for write nodes. An installation with write nodes must set it.
shards: null

# Write nodes accept INSERTs at the service RELEASE-rotabase-write. The full nodes (`nodes`) serve all statements at
# RELEASE-rotabase. Before you lower `count`, drain and remove the nodes of the last pods.
writeNodes:
  # 0, or at least 3. They share the writes only if the database was created with several `shards`.
  count: 0
  # The volume size of each write node. Defaults to `storage.size`.
  storageSize: ""
  # Runs a job that moves all votes to the write nodes, so that the full nodes become query nodes.
  drainFullNodes: true

# A Secret with the entries `password`, for the role `rotabase`, and `cluster-key`, one line of at least 32 random characters
# that the nodes share. Nodes with a peer certificate need no key. If empty, both are generated and kept. Set it if your
# tool only renders the chart, because each rendering would generate other values.
existingSecret: ""

storage:
  size: 50Gi
  # The storage class. If empty, the cluster's default class is used.
  className: ""

# The memory of each node and replica, such as 4Gi. It replaces the memory request and limit in `resources`, and the server
# sizes its caches for it. Without any limit, the server assumes that it has all memory of its Kubernetes node.
memoryLimit: ""

resources:
  requests:
    cpu: "1"
    memory: 2Gi

# Settings of rotabase.toml, such as `connections_max: 500` or `session_defaults: { statement_timeout: 30s }`.
settings:
  # Allows plain HTTP from an ingress that terminates TLS. Add the ingress's host names to `console_hosts`, and the
  # network of its pods to `console_trusted_proxies`.
  console_plain_networks: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]

# A Secret whose files are mounted at /etc/rotabase/certificates, for settings such as
# `tls_certificate: /etc/rotabase/certificates/tls.crt`. Use absolute paths. A peer certificate must be valid for the
# nodes' names, `*.RELEASE-rotabase-nodes.NAMESPACE.svc`. With write nodes, it must also be valid for
# `*.RELEASE-rotabase-write-nodes.NAMESPACE.svc`. Read replicas and the jobs present it too.
# Running servers load a renewed certificate. To change the certificate authority, follow docs/operations/security.md.
certificatesSecret: ""

logArchive:
  # A Secret whose keys are environment variables, with the credentials for `settings.log_archive`.
  credentialsSecret: ""

# An existing ServiceAccount for all pods, such as one whose workload identity may use the object storage. If empty, the
# namespace's default account is used.
serviceAccountName: ""

# Scheduling constraints for Rotabase's pods.
nodeSelector: {}
tolerations: []

# If null, the pods of each kind are spread over hosts and zones where possible. A list replaces those two constraints.
# Each entry defaults to `maxSkew: 1`, `whenUnsatisfiable: ScheduleAnyway` and a selector for the pods of the same kind.
topologySpreadConstraints: null

# Read replicas, reachable through the service RELEASE-rotabase-replicas.
replicas:
  count: 0
  # A replica with a larger lag receives no new connections. After quorum loss, that applies to all replicas. Set it to
  # "" to serve stale reads instead.
  maxLag: 10s

backup:
  enabled: false
  schedule: "7 * * * *"
  # The schedule of a run with --verify, or "" for none. Its trial restore needs ephemeral storage for the whole log.
  verifySchedule: "37 3 * * 0"
  # The time after which a job is stopped, or 0 for no limit. A job that hangs blocks all later ones. The next backup
  # continues a stopped one, but a run with --verify must fit into this time.
  deadlineSeconds: 21600
  # The backup location, such as s3://bucket/prefix, gs://… or az://…
  to: ""
  # Deletes the files that interrupted runs left behind, and lists the backups of other databases that ended before
  # this period. No data expires, because every restore needs the whole log.
  keep: 90 days
  # A Secret whose keys are environment variables, with the credentials for the URL.
  credentialsSecret: ""

# A job that restores a backup into the first node's volume. Set these values only for `helm template`, and run the job
# before the installation: see docs/operations/backup.md.
restore:
  # The backup location. The job uses backup.credentialsSecret.
  from: ""
  # More arguments of `rotabase restore`, such as ["--until", "2026-12-20 14:00Z"].
  arguments: []

# Runs the bootstrap job on an upgrade too. The first pod may create a new cluster only while that job runs, so a lost
# disk cannot become a second, empty cluster. Set it for one upgrade if the installation never started, or to start again
# after deleting all volumes.
found: false
