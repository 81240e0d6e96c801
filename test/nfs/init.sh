#!/busybox sh
# The guest's first process. It borrows the host's programs read-only, exports an ext4 disk over NFS on its own loopback, mounts
# that twice for each version with default options and separate caches, and runs the agent.
set -ex
/busybox mkdir -p /bin /host
/busybox --install -s /bin
for module in /modules/*; do insmod "$module" || true; done
mount -t 9p -o trans=virtio,version=9p2000.L,ro,cache=loose,msize=512000 host /host
mount -t proc proc /host/proc
mount -t devtmpfs dev /host/dev
mount -t nfsd nfsd /host/proc/fs/nfsd
for directory in run mnt var/lib/nfs; do mount -t tmpfs tmpfs /host/$directory; done
mkdir /host/mnt/export /host/run/rpcbind /host/var/lib/nfs/v4recovery
touch /host/var/lib/nfs/etab /host/var/lib/nfs/rmtab
mount -t ext4 /host/dev/vda /host/mnt/export
cp /agent.mjs /host/run
ip link set lo up

exec chroot /host /bin/sh -exc '
  PATH=/usr/sbin:/usr/bin:/sbin:/bin
  rpcbind
  exportfs -i -o rw,sync,no_root_squash,no_subtree_check,fsid=0 127.0.0.1:/mnt/export
  rpc.mountd
  rpc.nfsd --grace-time 10 --lease-time 90
  for client in a b; do
    mkdir /mnt/3$client /mnt/4$client
    mount -t nfs -o vers=3,nosharecache,nolock 127.0.0.1:/mnt/export /mnt/3$client
  done
  # Mounts of one minor version would be one client, and the server recalls no delegation for a change by its holder.
  mount -t nfs -o vers=4.1 127.0.0.1:/ /mnt/4a
  mount -t nfs -o vers=4.2 127.0.0.1:/ /mnt/4b
  exec "$0" /run/agent.mjs /dev/vport*p1
' "$(cat /node-path)"
