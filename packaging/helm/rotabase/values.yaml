image:
  repository: rotabase
  # The chart's appVersion, if empty.
  tag: ""
  pullPolicy: IfNotPresent

# How many nodes the cluster has. Shards have three voters, or five after `rotabase cluster voters 5`.
nodes: 3

# The password of the role `rotabase`: a Secret with the key `password`. Without one a password is made, and kept.
existingSecret: ""

storage:
  size: 50Gi
  # The cluster's default class, if empty.
  className: ""

resources:
  requests:
    cpu: "1"
    memory: 2Gi

# Settings of rotabase.toml, as `connections_max: 500`.
settings:
  # An ingress comes from the network of the pods, and speaks TLS with browsers. The names under which they reach it
  # belong into `console_hosts`.
  console_plain_networks: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16]

# A Secret whose files are mounted at /etc/rotabase/certificates, for settings as
# `tls_certificate: /etc/rotabase/certificates/tls.crt`.
certificatesSecret: ""

# Where Rotabase's pods run.
nodeSelector: {}
tolerations: []

# Read replicas, which answer at the service RELEASE-rotabase-replicas.
replicas:
  count: 0
  # One that is further behind gets no connections.
  maxLag: 10s

backup:
  enabled: false
  schedule: "7 * * * *"
  # A URL as s3://bucket/prefix, gs://… or az://…
  to: ""
  # What older restores need is deleted.
  keep: 90 days
  # A Secret whose keys are environment variables, with the credentials for the URL.
  credentialsSecret: ""

# Whether the first pod may found a cluster. It does at the first installation, and joins the others ever after: a disk
# that is lost must not become a second, empty cluster. Set it where an installation has to be begun anew.
found: false
