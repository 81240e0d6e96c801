#!/bin/bash
# Follows one part of the manual on simulated machines: run.sh systemd|compose|kubernetes|arm64
# The run has its own processes, mounts, cgroups and network, with no route out. See docs/internals/testing.md.
set -euo pipefail
cd "$(dirname "$0")/../.."
case ${1:-} in
  systemd) parts=(programs package) ;;
  compose | kubernetes) parts=(programs base) ;;
  arm64) parts=(package arm64) ;;
  *) echo 'usage: npm run test:deploy -- systemd|compose|kubernetes|arm64' >&2; exit 2 ;;
esac
[ "$EUID" = 0 ] || { echo 'This test needs root.' >&2; exit 2; }
export OBSTANDBY_DEPLOY_CACHE=${OBSTANDBY_DEPLOY_CACHE:-/var/cache/obstandby-deploy}
mkdir -p "$OBSTANDBY_DEPLOY_CACHE"
bash test/deploy/prepare.sh machine "${parts[@]}"
rm -rf "$OBSTANDBY_DEPLOY_CACHE/run"

groups=()
while IFS=: read -r _ controllers path; do
  hierarchy=${controllers#name=}
  groups+=("/sys/fs/cgroup/${hierarchy:-unified}${path%/}/obstandby-$$")
done </proc/self/cgroup
[ -d /sys/fs/cgroup/unified ] || { echo 'This test needs the hybrid layout of cgroups.' >&2; exit 2; }

clean_up() {
  jobs -pr | xargs --no-run-if-empty kill -KILL
  for _ in {1..30}; do
    [ -n "$(find "${groups[@]}" -name cgroup.procs -exec cat {} +)" ] || break
    sleep 1
  done
  find "${groups[@]}" -depth -type d -delete
}
trap clean_up EXIT
for group in "${groups[@]}"; do
  mkdir "$group"
  if [ -e "$group/cpuset.mems" ]; then
    cp "$group"/../cpuset.{cpus,mems} "$group"
    echo 1 >"$group/cgroup.clone_children"
  fi
done
env --ignore-environment PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/cache/programs/bin HOME=/root \
  CACHE="$OBSTANDBY_DEPLOY_CACHE" CGROUPS="${groups[*]}" AWS_EC2_METADATA_DISABLED=true \
  unshare --net --pid --mount-proc --kill-child "$(command -v node)" "test/deploy/$1.ts" &
wait $!
