/**
 * Errors of the root service: bootstrap and servers (OBS_CLUSTER_*), locality and leader placement
 * (OBS_LOCALITY_*).
 */
import type { CatalogueRow } from '../error-kind.ts';

export const rootErrors = {
  // --- identity of servers and their directories ---
  OBS_CLUSTER_SECRET_FILE: {
    retry: ['unsettled', 'resume'],
    message: 'cluster.secretFile {path} cannot be used: {why}',
    hint: 'Generate a cluster secret: (umask 077; obstandby cluster secret > FILE). Copy the file to every server of the cluster, with mode 0600.',
  },
  OBS_CLUSTER_DIRECTORY_OTHER_NODE: {
    retry: ['unsettled', 'resume'],
    message: 'data directory {path} belongs to another server: {why}',
    hint: 'Start the server with its own data directory and address. If its directory is lost, start it with an empty one; it then joins as a new server.',
  },
  OBS_CLUSTER_DIRECTORY_OTHER_MODE: {
    retry: ['unsettled', 'resume'],
    message: 'data directory {path} belongs to cluster {cluster}, but cluster.secretFile is not set',
    hint: 'Set cluster.secretFile to the secret file of that cluster.',
  },
  OBS_CLUSTER_FILE_DAMAGED: {
    kind: 'corrupt',
    retry: ['unsettled', 'resume'],
    message: '{path} is damaged: {why}',
    hint: 'Move this data directory away and start with an empty one. The server then joins as a new server and is rebuilt from the others.',
  },

  // --- bootstrap ---
  OBS_CLUSTER_NOT_BOOTSTRAPPED: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'this server does not belong to a cluster yet',
    hint: 'To create a cluster, run on one of its servers: obstandby cluster bootstrap --servers HOST:PORT,… To join an existing cluster, run on one of its members: obstandby cluster add-server HOST:PORT.',
    mysql: { number: 1045, sqlState: '08004' },
  },
  OBS_CLUSTER_OF_ONE: {
    retry: ['unsettled', 'resume'],
    message: 'this server is a standalone server: cluster.secretFile is not set',
    hint: 'Run (umask 077; obstandby cluster secret > cluster.secret), set cluster.secretFile to that file and cluster.host to an address that other servers can reach, and restart the server.',
  },
  OBS_CLUSTER_BOOTSTRAPPED: {
    retry: ['unsettled', 'resume'],
    message: 'this server already belongs to cluster {cluster}',
    hint: 'To add a server, run: obstandby cluster add-server HOST:PORT.',
  },
  OBS_CLUSTER_SERVER_LIST: {
    retry: ['unsettled', 'resume'],
    message: 'invalid server list: {why}',
    hint: 'List the cluster address (cluster.advertise, or cluster.host:cluster.port) of each server exactly once, including this server.',
  },
  OBS_CLUSTER_SERVER_UNREACHABLE: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'could not reach server {address}: {why}',
    hint: 'Check that the server is running, and check its cluster address and cluster.secretFile. Then run the command again; completed steps are kept.',
  },
  OBS_CLUSTER_SERVER_REFUSED: {
    retry: ['unsettled', 'resume'],
    message: 'server {address} cannot join this cluster: {why}',
    hint: 'Correct the problem on that server, then run the command again.',
  },
  OBS_CLUSTER_SERVER_OTHER_CLUSTER: {
    retry: ['unsettled', 'resume'],
    message: 'server {address} belongs to cluster {cluster}',
    hint: 'A server can belong to only one cluster. Use another server, or restart this one with an empty data directory.',
  },
  OBS_CLUSTER_SERVER_NOT_EMPTY: {
    retry: ['unsettled', 'resume'],
    message: 'server {address} already has data: {what}',
    hint: 'Only a server with an empty data directory can join a cluster.',
  },
  OBS_CLUSTER_BOOTSTRAP_OTHER: {
    retry: ['unsettled', 'resume'],
    message: 'server {address} is part of another bootstrap, with servers {servers}',
    hint: 'Finish that bootstrap by running obstandby cluster bootstrap with the same list, or empty the data directory of the server that should not be part of it.',
  },

  // --- servers of a cluster ---
  OBS_CLUSTER_LEASE_DIFFERS: {
    retry: ['unsettled', 'resume'],
    message: 'server {address} has palf.leaseMs {theirs}, but the root service leader has {ours}',
    hint: 'This cannot cause two leaders, but the time to replace a failed leader depends on which server fails. Set the same palf.leaseMs on every server, and restart them one at a time.',
  },
  OBS_CLUSTER_NO_SUCH_SERVER: {
    retry: ['unsettled', 'resume'],
    message: "there is no server '{address}' in this cluster",
    hint: 'To list the servers and their cluster addresses, run: obstandby cluster servers.',
    mysql: { number: 4012, sqlState: 'HY000' },
  },
  OBS_CLUSTER_SERVER_EXISTS: {
    retry: ['unsettled', 'resume'],
    message: "server '{address}' is already a member of this cluster",
    hint: 'To list the servers, run: obstandby cluster servers.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_CLUSTER_SERVER_UNHEARD: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: "server '{address}' was added as node {node}, but has not sent a heartbeat yet",
    hint: 'Check that it is running and can reach the other servers. After its first heartbeat, obstandby cluster servers shows it as ACTIVE.',
  },
  OBS_CLUSTER_ZONE_MISMATCH: {
    retry: ['unsettled', 'resume'],
    message: "server '{address}' is configured for zone {configured}, not {zone}",
    hint: 'Specify the configured zone, or change zone in the configuration of that server and restart it.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_CLUSTER_SERVER_NEEDED: {
    retry: ['unsettled', 'resume'],
    message: "server '{address}' cannot {what}: {why}",
    hint: 'Add a server to its zone, or change the locality of the affected tenants first.',
    mysql: { number: 4179, sqlState: 'HY000' },
  },
  OBS_CLUSTER_STOPS_ELSEWHERE: {
    retry: ['unsettled', 'resume'],
    message: 'servers in zone {zone} are already stopped; servers can be stopped in only one zone at a time',
    hint: 'Start those servers first: obstandby cluster start-server HOST:PORT.',
    mysql: { number: 4179, sqlState: 'HY000' },
  },
  OBS_CLUSTER_LEADERS_LEFT: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: "server '{address}' is marked as stopped, but still leads {tenants}",
    hint: 'Leadership moves as soon as another full replica of each tenant has caught up. Run the command again to keep waiting.',
  },
  OBS_CLUSTER_REMOVAL_PENDING: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: "server '{address}' cannot be removed yet: it still has replicas of {tenants}",
    hint: 'The replicas are being moved in the background; obstandby tenant jobs shows the progress. To cancel the removal, run: obstandby cluster start-server HOST:PORT.',
  },
  OBS_CLUSTER_NOT_LEADER: {
    kind: 'not-leader',
    retry: ['unsettled', 'resume'],
    message: 'node {self} is not the leader of {what}',
    hint: 'Use the obstandby command, or connect as root@sys, on any server: the request is forwarded to the leader.',
  },
  OBS_CLUSTER_NO_LEADER: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'could not reach a leader of {what}: {why}',
    hint: 'A majority of its full replicas must be running and able to reach each other. Check obstandby cluster status, then try again.',
    mysql: { number: 4038, sqlState: 'HY000' },
  },
  OBS_CLUSTER_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    retry: ['next-leader', 'unsettled', 'resume'],
    message:
      'node {node} became unreachable or lost its leadership while running {what}: the outcome is unknown',
    hint: 'Check obstandby status, then run the command again; it resumes any unfinished work.',
    mysql: { number: 4012, sqlState: 'HY000' },
  },
  OBS_CLUSTER_STALE_ORDER: {
    kind: 'fenced',
    retry: ['unsettled', 'resume'],
    message: 'a stale root service command was rejected: {what}',
    hint: 'No action is needed. The current root service leader decides the next step.',
  },
  OBS_CLUSTER_REPLICA_LEADS: {
    retry: ['unsettled', 'resume'],
    message: 'the replica of tenant {tenant} on node {self} is the leader, so its files were not removed',
    hint: 'Move the leader to another server first.',
  },

  // --- locality and leader placement ---
  OBS_LOCALITY_SYNTAX: {
    message: 'invalid locality: {why}',
    hint: "Example: 'F@zone1, F@zone2, F@zone3, R@zone4'. F{2}@zone1 places two replicas in one zone.",
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_LOCALITY_REPLICA_TYPE: {
    message: "unknown replica type '{type}'",
    hint: 'Use F or FULL (votes and can become leader), R or READONLY (serves weak reads), or C or COLUMNSTORE (also serves analytics).',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_LOCALITY_ZONE: {
    message: "there is no zone '{zone}'; the zones are {zones}",
    hint: 'Use one of these zones, or add a server in the new zone first.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_LOCALITY_TOO_FEW_SERVERS: {
    message: 'zone {zone} needs {replicas} replica(s) but has {servers} available server(s)',
    hint: 'A server holds at most one replica of a tenant. Request fewer replicas in that zone, or add servers to it.',
    mysql: { number: 4733, sqlState: 'HY000' },
  },
  OBS_LOCALITY_NO_FULL: {
    message: 'a locality without a full replica would leave the tenant without a leader',
    hint: 'Keep at least one F replica. Three F replicas tolerate the loss of any one server.',
    mysql: { number: 4179, sqlState: 'HY000' },
  },
  OBS_LOCALITY_TOO_LARGE: {
    message: '{count} {type} replicas exceed the limit of {max} per tenant',
    hint: 'Request fewer replicas.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_LOCALITY_BUSY: {
    message: "tenant '{tenant}' is already changing to locality {target}",
    hint: 'Wait until obstandby tenant jobs shows that the change has finished, or roll it back by setting the locality to {previous} again.',
    mysql: { number: 4179, sqlState: 'HY000' },
  },
  OBS_LOCALITY_PENDING: {
    kind: 'unavailable',
    message: "tenant '{tenant}' has not reached locality {target} yet: {why}",
    hint: 'The change continues in the background; obstandby tenant jobs shows its progress. To roll it back, set the locality to {previous} again.',
  },
  OBS_BALANCE_STOPPED: {
    kind: 'unavailable',
    message: 'the cluster is not balanced further: {why}',
    hint: 'Moves that have begun continue. Check obstandby cluster status and obstandby tenant jobs, then run the command again.',
  },
  OBS_PRIMARY_ZONE_INVALID: {
    message: 'invalid primary zone: {why}',
    hint: "Example: 'zone1;zone2,zone3'. ';' separates zones in descending priority and ',' separates zones of equal priority. RANDOM sets no preference.",
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_LOCALITY_NO_REPLICA: {
    message: "server '{address}' cannot lead tenant '{tenant}': {why}",
    hint: 'obstandby cluster status lists the full replicas of each tenant.',
    mysql: { number: 4179, sqlState: 'HY000' },
  },
  OBS_LOCALITY_LEADER_NOT_MOVED: {
    kind: 'unavailable',
    message:
      "server '{address}' did not become the leader of tenant '{tenant}': {why}; {leader} leads it now",
    hint: 'Nothing else was changed. Check in GV$OB_LOG_STAT that the replica on that server is up to date, then try again.',
  },
} as const satisfies Record<string, CatalogueRow>;
