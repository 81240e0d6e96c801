# Gives a new proxy its configuration. Later starts need no server.
set -eu
at_site() {
  obstandby "$@" --server "$SITE" --token-file /etc/obstandby/admin-token --ca-file /etc/obstandby/tls.crt
}

# Helm waits for the proxies, so the install of a standby site succeeds only once the sites have paired.
is_set_up() {
  [ ! -e /etc/obstandby/invitation ] || at_site status | grep '^Paired with'
}

until [ -e proxy.yaml ]; do
  is_set_up && invitation=$(at_site invite proxy "$POD" --valid 5m) &&
    echo "$invitation" | obstandby join --exit --wait 4m || sleep 10
done
