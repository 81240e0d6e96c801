/** Errors of the proxy's data path. */
import type { CatalogueRow } from '../error-kind.ts';

export const proxyErrors = {
  OBS_PROXY_TOKEN: {
    message: 'Access denied: the proxy {why}',
    hint: 'Invite the proxy again, run obstandby proxy init with this site, or add the proxy to its fleet again. A site requires a token once it has admitted an invited proxy, or with sql.proxyTokenRequired.',
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_PROXY_KEY: {
    message: 'Access denied: the proxy key is not the key of this site',
    hint: 'Run obstandby proxy init again. The key changes with the cluster secret, or with http.token on a single server.',
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_PROXY_SYS_NO_PASSWORD: {
    message:
      "Access denied for user 'root@sys': it has no password yet, and cannot log in through a proxy. Connect to a server directly and run ALTER USER root IDENTIFIED BY '...'",
    hint: "Set the password of root@sys on the server's machine, then log in with it.",
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_PROXY_AMBIGUOUS_TENANT: {
    message: "Access denied: several unrelated tenants are named '{tenant}'. Log in as user@{tenant}#cluster",
    hint: 'Add the name of the cluster to the login. If clusters share a name, give each its own clusterName. For a sign-up, give the template of each pair its own name.',
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_PROXY_NAME_CONFLICT: {
    kind: 'unavailable',
    message:
      "several unrelated tenants are named '{tenant}', so the proxy serves none of them until only one is left",
    hint: 'The token was not checked. Run obstandby tenant list at each pair of this proxy to find them.',
    mysql: { number: 4038, sqlState: 'HY000' },
  },
  OBS_PROXY_PAIR_UNKNOWN: {
    kind: 'unavailable',
    message: 'the proxy cannot check that the name is free: it has no routes of one of its pairs yet',
    hint: "Try again. The proxy's log names the servers that do not respond. If that pair is gone for good, delete its sites from the proxy's configuration, and restart the proxy.",
  },
  OBS_PROXY_NO_LEADER: {
    kind: 'unavailable',
    message: 'the proxy found no server for tenant {tenant} within {ms} ms: {why}',
    hint: 'The statement had no effect. Check obstandby status, then try again.',
    mysql: { number: 4038, sqlState: 'HY000' },
  },
  OBS_PROXY_STANDBY_ONLY: {
    kind: 'unavailable',
    message:
      'the proxy knows only a standby of tenant {tenant}. To read it, log in as user@{standby}#{cluster}',
    hint: "The statement had no effect. If a switchover is running, try again. Otherwise, to write, add the primary's site to the proxy, or, if that site is lost, promote the standby with obstandby failover TENANT.",
    mysql: { number: 4038, sqlState: 'HY000' },
  },
  OBS_PROXY_TENANT_DROPPED: {
    kind: 'unavailable',
    message: "tenant '{tenant}' was dropped, or its site was removed from the proxy. Connect again",
    hint: 'The statement had no effect, and the connection is closed. A new tenant of the same name needs a new login.',
    mysql: { number: 1053, sqlState: '08S01' },
  },
  OBS_PROXY_QUEUE_FULL: {
    kind: 'unavailable',
    message: 'tenant {tenant} has no leader, and {max} requests are already waiting in the proxy',
    hint: 'The statement had no effect. Try again, or raise holdMax in the proxy configuration.',
    mysql: { number: 4038, sqlState: 'HY000' },
  },
  OBS_PROXY_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    message: 'the proxy lost server {address} during this statement: it may or may not have been committed',
    hint: 'Check whether the statement took effect before you retry it.',
    mysql: { number: 4012, sqlState: 'HY000' },
  },
  OBS_PROXY_NOT_RESENT: {
    kind: 'unavailable',
    message:
      'the proxy lost server {address} during a long statement of this tenant. This statement had no effect, and was not sent to another server',
    hint: "The statement may be what stopped the server. Read that server's log before you run it again.",
    mysql: { number: 1317, sqlState: '70100' },
  },
  OBS_PROXY_RESPONSE_LOST: {
    kind: 'unknown',
    message:
      'the statement was committed, but its response was lost with its server and cannot be reproduced',
    hint: 'Do not repeat it. Read the rows that it wrote. Results of up to 16 KiB are stored with a write.',
    mysql: { number: 4012, sqlState: 'HY000' },
  },
  OBS_PROXY_TRANSACTION_LOST: {
    kind: 'unavailable',
    message:
      'The transaction was rolled back because its server failed or stopped leading; try restarting transaction',
    hint: 'Retry the transaction.',
    mysql: { number: 1213, sqlState: '40001' },
  },
} as const satisfies Record<string, CatalogueRow>;
