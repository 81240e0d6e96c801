#!/bin/sh
# Restarts the servers one at a time, so that they take a changed image or manifest. Usage: restart.sh NAMESPACE
# It evicts each pod. Unlike a deletion, the eviction of a ready pod is refused while another is not ready.
set -eu
namespace=${1:?usage: restart.sh NAMESPACE}
kube() { kubectl --namespace "$namespace" "$@"; }
ready='{.status.conditions[?(@.type=="Ready")].status}'
started='{.status.containerStatuses[0].started}'

# Tries for half an hour.
retry() {
  for _ in $(seq 360); do
    "$@" && return
    sleep 5
  done
  echo "Gave up on $pod. Check obstandby cluster status, and run this script again." >&2
  exit 1
}

evict() {
  echo '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"'"$pod"'"}}' |
    kube create --raw "/api/v1/namespaces/$namespace/pods/$pod/eviction" --filename - >/dev/null
}

# Succeeds if the pod is not the one with the id $1, and its field $2 has the value $3.
is_replaced() {
  state=$(kube get pod "$pod" --ignore-not-found --output "jsonpath={.metadata.uid} $2") &&
    [ "${state% *}" != "$1" ] && [ "${state#* }" = "$3" ]
}

pods=$(kube get pods --selector app.kubernetes.io/name=obstandby --output "jsonpath={range .items[*]}$ready,$started,{.metadata.name}{'\n'}{end}")
[ -n "$pods" ] || { echo "Namespace $namespace has no obstandby pods." >&2; exit 1; }
# A pod that is not ready goes first, because the change may be what repairs it. Of those, one that has not
# started goes first: the other two may still be the majority of most tenants.
pods=$(echo "$pods" | LC_ALL=C sort)
for entry in $pods; do
  pod=${entry##*,}
  old=$(kube get pod "$pod" --output 'jsonpath={.metadata.uid}')
  echo "Restarting $pod"
  retry evict
  if [ "${entry%%,*}" = True ]; then
    retry is_replaced "$old" "$ready" True
  else
    # It may need a majority to become ready, and so the repair of the next pod.
    retry is_replaced "$old" "$started" true
  fi
done
for entry in $pods; do
  pod=${entry##*,}
  retry is_replaced none "$ready" True
done
