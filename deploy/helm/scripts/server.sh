# Starts a server. The first pod also forms the cluster, and accepts an invitation.
set -eu
# A mounted secret is readable for the group, and a server refuses such a cluster secret.
install -m 600 /etc/obstandby/cluster-secret "$OBSTANDBY_CLUSTER_SECRET_FILE"
# A new proxy asks any server for its invitation with this token.
umask 077
mkdir -p data
tr -d '\n' </etc/obstandby/admin-token >data/http.token

set_up() {
  # This is refused if any server is a member, so a pod that has lost its volume forms no second cluster.
  until [ -e data/cluster.json ]; do
    obstandby cluster bootstrap --servers "$SERVERS" || sleep 5
  done
  invitation=/etc/obstandby/invitation
  while [ -e $invitation ] && [ ! -e data/invitation.accepted ]; do
    # Without a running server, join would start its own.
    obstandby cluster servers && obstandby join --invitation-file $invitation || sleep 10
  done
}

case $POD in *-0) set_up & ;; esac
exec obstandby server
