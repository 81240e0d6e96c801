#!/bin/bash
# boot.sh NAME INIT…: runs INIT as the first process of a machine, whose disk survives a reboot.
set -euo pipefail
name=$1
if [ $$ != 1 ]; then
  for group in $CGROUPS; do
    mkdir "$group/$name-$$"
    echo $$ >"$group/$name-$$/cgroup.procs"
  done
  exec unshare --mount --pid --uts --ipc --cgroup --kill-child bash "$0" "$@"
fi
shift
checkout=$PWD
disk=$CACHE/run/$name
mkdir -p "$disk"/{root,changes,scratch}
mount -t overlay -o "lowerdir=$CACHE/machine,upperdir=$disk/changes,workdir=$disk/scratch" disk "$disk/root"
cd "$disk/root"
share() { mkdir -p "$1" "$2"; mount --bind -o "$3" "$1" "$2"; }
fresh() { mkdir -p "$2"; mount -t "$1" -o "$3" "$1" "$2"; }
share "$checkout" opt/checkout ro
share "$CACHE" opt/cache ro
share "$CACHE/run/shared" srv rw
# An engine cannot put its overlays on this one. Docker's images are kept for the next run.
share "$CACHE/docker" var/lib/docker rw
for each in containerd kubelet; do share "$disk/$each" "var/lib/$each" rw; done

# Of the kernel's settings, a machine can change only those of its own network.
fresh proc proc rw
fresh sysfs sys rw
for each in proc/sys proc/sys/net sys/devices/virtual/net; do share "$each" "$each" rw; done
mount -o remount,bind,ro proc/sys
mount -o remount,bind,ro sys
if [[ $1 = */systemd ]]; then
  fresh cgroup2 sys/fs/cgroup rw
else
  fresh tmpfs sys/fs/cgroup mode=755
  while IFS=: read -r _ controllers _; do
    [ -z "$controllers" ] || fresh cgroup "sys/fs/cgroup/${controllers#name=}" "${controllers/name=/none,name=}"
  done <proc/self/cgroup
fi
fresh tmpfs run mode=755
fresh tmpfs dev mode=755
cp -a "$CACHE"/machine/dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr,shm} dev
fresh devpts dev/pts newinstance,ptmxmode=666
ln -s pts/ptmx dev/ptmx
hostname "$name"
echo "$name" >etc/hostname
ln -sf /srv/hosts etc/hosts
pivot_root . mnt
umount --lazy /mnt
mount --make-rshared /
touch /run/booted
container=other exec setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-syslog "$@"
