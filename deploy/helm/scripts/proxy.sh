# Gives a new proxy its configuration. Later starts need no server.
set -eu
until [ -e proxy.yaml ]; do
  invitation=$(obstandby invite proxy "$POD" --valid 5m --server "$SITE" --token-file /etc/obstandby/admin-token) &&
    echo "$invitation" | obstandby join --exit --libsql --wait 4m || sleep 10
done
