# Values for a new release that gives pods a bucket as an ordinary shared directory.
properties:
  # A bucket has no owners. Every user may read and change what it holds.
  alluxio.underfs.s3.default.mode: "0777"
  rockpool.master.root.mode: "0777"
  # Programs that run as root may do everything, as on a disk.
  alluxio.security.authorization.permission.supergroup: root
csi:
  enabled: true
  claims:
    # Programs act under their own ids, and own what they create.
    files: {path: /, user: ""}
