#!/bin/sh
# Restarts the servers one at a time, so that they take a changed image or manifest. Usage: restart.sh NAMESPACE
# It evicts each pod. Unlike a deletion, an eviction is refused while another pod is not ready.
set -eu
namespace=${1:?usage: restart.sh NAMESPACE}
kube() { kubectl --namespace "$namespace" "$@"; }
ready='{.status.conditions[?(@.type=="Ready")].status}'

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

is_replaced() {
  state=$(kube get pod "$pod" --ignore-not-found --output "jsonpath={.metadata.uid} $ready") &&
    [ "${state% *}" != "$old" ] && [ "${state#* }" = True ]
}

pods=$(kube get pods --selector app.kubernetes.io/name=obstandby --output "jsonpath={range .items[*]}$ready,{.metadata.name}{'\n'}{end}")
[ -n "$pods" ] || { echo "Namespace $namespace has no obstandby pods." >&2; exit 1; }
# A pod that is not ready goes first, because the change may be what repairs it.
for pod in $(echo "$pods" | LC_ALL=C sort | cut -d, -f2); do
  old=$(kube get pod "$pod" --output 'jsonpath={.metadata.uid}')
  echo "Restarting $pod"
  retry evict
  retry is_replaced
done
