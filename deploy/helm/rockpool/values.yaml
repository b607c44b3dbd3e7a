# Tells the templates which defaults these values have. Do not set it.
valuesVersion: 2

image:
  # Build it with deploy/Dockerfile and push it to your registry.
  repository: rockpool
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Where the files are, such as s3://bucket/folder, hdfs://name-node:8020/ or a folder of `underVolume`.
# A folder without a volume is refused: each pod would have its own.
underStore: /srv/under

# A volume for an under store that is a folder. All masters and workers mount it, so it must allow
# ReadWriteMany. {} for a bucket or HDFS. Example: {persistentVolumeClaim: {claimName: files}}
underVolume: {}

# Any property of alluxio-site.properties, for masters and workers.
properties: {}

# A secret whose entries become environment variables, such as AWS_ACCESS_KEY_ID.
secretName: ""

serviceAccount:
  create: false
  # "": the release's name if the account is created, otherwise the namespace's default account.
  name: ""
  # For a created account. Example: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/files"}
  annotations: {}

# Additions to all pods, in Kubernetes' own syntax: for key files, keytabs and certificates.
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The S3 API, which the workers serve behind the Service RELEASE-s3.
s3:
  enabled: false
  # A secret whose entry s3-keys is the file that `rockpool s3 key add` writes.
  keysSecretName: ""
  service:
    type: ClusterIP
    port: 39999
    annotations: {}

# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# Lets only this namespace reach the RPC ports, and only masters the journal's port.
networkPolicy:
  enabled: true
  # Further clients. Example: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: spark}}}]
  clients: []

security:
  # A secret whose entry secrets.key is the cluster key: 64 hex digits. "": the chart makes
  # RELEASE-key once. Argo CD needs one of your own.
  keySecretName: ""
  # disabled or required. A running cluster gets there by one upgrade for each step: accepted (ports
  # take TLS too), preferred (pods use it), required (ports take nothing else).
  tls: disabled
  # Volumes, too, must prove their users by tokens, and no network is trusted. Needs `tls: required`.
  logins: false
  # A secret with ca.crt, tls.crt and tls.key, as cert-manager writes it.
  # "": the chart makes RELEASE-tls once, for ten years.
  secretName: ""

# Directories of the cluster as volumes of pods.
csi:
  enabled: false
  # Each release with a driver needs its own.
  driverName: csi.rockpool
  # Each becomes a claim RELEASE-KEY. Fields: path; user, as whom all programs act; readOnly;
  # namespace; secretName, for a login; mountOptions. `false` removes one.
  claims:
    files: {path: /, user: rockpool}
  # With security.logins: the secret in a claim's namespace with the entries user and token.
  loginSecretName: rockpool-login
  # The storage class RELEASE, whose volumes are new directories with a quota.
  provisioning:
    enabled: true
    reclaimPolicy: Delete
    # Also owner and group.
    parameters: {parent: /volumes, mode: "777"}
    images:
      provisioner: registry.k8s.io/sig-storage/csi-provisioner:v5.2.0
      resizer: registry.k8s.io/sig-storage/csi-resizer:v1.13.2
  # For files that `properties` name, in the driver and the controller.
  extraVolumes: []
  extraVolumeMounts: []
  kubeletDir: /var/lib/kubelet
  # The budget of each mount for the bytes that it moves (rockpool.data.memory).
  dataMemory: 512Mi
  # How many mounts of a node the memory request covers under full load. An idle one takes 100Mi.
  busyMounts: 1
  # Of the driver on each node, whose mounts share them. Without requests.memory, the two values
  # above give it.
  resources:
    requests: {cpu: 100m}
  priorityClassName: system-node-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]

masters:
  # 1, 3 or 5. Change it as in docs/guide/kubernetes.md.
  replicas: 3
  # Journal and metadata; needs a fast fdatasync.
  storage: 10Gi
  storageClassName: null
  resources:
    requests: {cpu: 500m, memory: 1Gi}
  nodeSelector: {}
  tolerations: []

workers:
  replicas: 2
  # Quota of the cache. The volume is a tenth larger.
  cacheGiB: 20
  # Size of a new volume on disk instead, such as 100Gi: lets cacheGiB grow later. Set it where the
  # chart is rendered without access to the cluster, as by Argo CD.
  storage: null
  # disk: a volume that survives the pod. memory: RAM of the node; with write-back, files that are not
  # persisted yet are lost if the pod crashes. A memory request that does not cover the cache is raised by its size.
  medium: disk
  # A stopping worker persists its files. Keep this 15 above rockpool.worker.drain.timeout.
  terminationGracePeriodSeconds: 75
  # The budget for the bytes that a worker moves (rockpool.data.memory).
  dataMemory: 1Gi
  storageClassName: null
  # Without requests.memory, the two values above give it.
  resources:
    requests: {cpu: 500m}
  nodeSelector: {}
  tolerations: []
