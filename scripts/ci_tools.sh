#!/usr/bin/env bash
# Installs the Debian packages that the slower suites drive: a browser, an SSH server, rsync, an LDAP
# server, nginx, GlusterFS, JDK 17, and tools of file systems. Needs root.
# Ends with 0 when all of them are there, and network namespaces can be made.
set -uo pipefail
declare -A package=(
  [chromium]=chromium [sshd]=openssh-server [ssh]=openssh-client [rsync]=rsync [curl]=curl
  [ip]=iproute2 [nft]=nftables [openssl]=openssl [slapd]=slapd [xfs_io]=xfsprogs
  [mkfs.ext4]=e2fsprogs [glusterd]=glusterfs-server [glusterfs]=glusterfs-client [nginx]=nginx-light
)
missing=()
PATH="$PATH:/usr/sbin:/sbin"
for program in "${!package[@]}"; do
  command -v "$program" >/dev/null || missing+=("${package[$program]}")
done
# For Alluxio's own programs: see test/jdk.ts.
compgen -G '/usr/lib/jvm/java-17-*/bin/javac' >/dev/null || missing+=(openjdk-17-jdk-headless)
# For Alluxio's own FUSE process.
[[ $(ldconfig -p) == *libfuse.so.2* ]] || missing+=(libfuse2)
# Whether this user may make hosts of network namespaces, joined by a bridge.
may_make_hosts() {
  local name="rpprobe$$"
  ip netns add "$name" && ip link add "$name" type bridge && unshare --uts --mount true
  local status=$?
  ip link del "$name" 2>/dev/null
  ip netns del "$name" 2>/dev/null
  return $status
}

[ ${#missing[@]} -eq 0 ] && { may_make_hosts; exit; }
if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
  echo "Not there, and cannot be installed by this user: ${missing[*]}"
  exit 1
fi
export DEBIAN_FRONTEND=noninteractive
echo "Installing ${missing[*]}"
{ apt-get update -qq && apt-get install -y -qq --no-install-recommends "${missing[@]}"; } >/dev/null && may_make_hosts
