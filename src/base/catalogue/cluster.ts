/** Errors between the nodes of one cluster (OBS_NODE_*), and of the cluster as a whole (OBS_CLUSTER_*). */
import type { CatalogueRow } from '../error-kind.ts';

export const clusterErrors = {
  OBS_NODE_UNREACHABLE: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'no connection to node {node} at {address}: {why}; no request was sent',
    hint: 'Check that the server is running, and check its cluster port and the network between the servers.',
  },
  OBS_NODE_CLOSED: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'the connection to node {node} was closed: {why}',
    hint: 'The server reconnects automatically. If this keeps happening, check the log of the other server.',
  },
  OBS_NODE_LOST: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message:
      "the connection to node {node} was closed before it responded to '{op}': {why}; the request may have been executed",
    hint: 'Check whether the request took effect before you retry.',
  },
  OBS_NODE_TIMEOUT: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message:
      "node {node} did not respond to '{op}' within {timeoutMs} ms; the request may have been executed",
    hint: 'Check whether the request took effect before you retry. Check the load on that server and the network.',
  },
  OBS_NODE_SILENT: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'no message received from node {node} for {silentMs} ms',
    hint: 'Check the load on that server and the network between the servers.',
  },
  OBS_NODE_PROTOCOL: {
    kind: 'corrupt',
    retry: ['unsettled', 'resume'],
    message: '{address} violated the cluster protocol: {what}',
    hint: 'Check that the address is the cluster port of an obstandby server and that nothing on the network alters the traffic.',
  },
  OBS_NODE_VERSION: {
    retry: ['unsettled', 'resume'],
    message: 'the server at {address} supports protocol versions {theirs}, but this server supports {ours}',
    hint: 'Upgrade the older server.',
  },
  OBS_RELEASE_TOO_OLD: {
    message: '{peer} runs {runs}, and this release works only beside {oldest} or later',
    hint: 'Upgrade every server of the site and of its paired sites to {oldest} first. Or stop them all, and start them with this release.',
  },
  OBS_NODE_SECRET: {
    retry: ['unsettled', 'resume'],
    message: 'the server at {address} has a different cluster secret',
    hint: 'Use the same cluster secret (cluster.secretFile) on all servers of the cluster.',
  },
  OBS_NODE_OTHER_CLUSTER: {
    retry: ['unsettled', 'resume'],
    message: 'the server at {address} belongs to cluster {theirs}, this one to {ours}',
    hint: 'Correct the address or the cluster name.',
  },
  OBS_NODE_OTHER_ID: {
    retry: ['unsettled', 'resume'],
    message: 'the server at {address} is node {actual}, expected {expected}',
    hint: 'Correct the address. If the data directory of that server was replaced, add it as a new server: obstandby cluster add-server HOST:PORT.',
  },
  OBS_NODE_SELF: {
    retry: ['unsettled', 'resume'],
    message: 'the address {address} points to this server itself',
    hint: 'Correct the address.',
  },
  OBS_NODE_DUPLICATE_ID: {
    retry: ['unsettled', 'resume'],
    message: 'node id {node} is claimed by two processes: one is connected, the other is at {address}',
    hint: 'Stop one of them. Either a data directory was copied, or a cluster address points to the wrong server.',
  },
  OBS_NODE_UNKNOWN: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'node {node} is unknown to this server',
    hint: 'Check obstandby cluster servers. It takes a few seconds for all servers to learn of a new one.',
  },
  OBS_NODE_BUSY: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'the server is busy: {what} has reached the limit of {limit}',
    hint: 'Try again later.',
  },
  OBS_NODE_BAD_REQUEST: {
    retry: ['unsettled', 'resume'],
    message: 'invalid request: {what}',
    hint: 'Upgrade all servers to the same version.',
  },
  OBS_NODE_FAILED: {
    kind: 'unavailable',
    retry: ['unsettled', 'resume'],
    message: 'the request failed on node {node}: {why}',
    hint: 'Check the log of that server.',
  },
  OBS_CLUSTER_FULL: {
    retry: ['unsettled', 'resume'],
    message: 'the cluster has reached its limit of {limit} tenants',
    hint: 'The tenant was not created. Create it in another cluster, or drop unused tenants.',
  },
  OBS_CLUSTER_RECOVERY_REFUSED: {
    retry: ['unsettled', 'resume'],
    message: 'this server cannot continue as a cluster of one: {why}',
    hint: 'Nothing was changed. {next}.',
  },
  OBS_CLUSTER_RECOVERY_UNFINISHED: {
    retry: ['unsettled', 'resume'],
    message: 'the recovery of the cluster in {path} was interrupted',
    hint: 'Finish it: obstandby cluster recover --accept-loss',
  },
  OBS_CLUSTER_REPLACED: {
    retry: ['unsettled', 'resume'],
    message: 'the cluster was recovered at {address} without this server, so the data in {path} is obsolete',
    hint: 'To save that data: obstandby cluster recover --export FOLDER. Then empty the data directory, start this server, and add it with obstandby cluster add-server.',
  },
  OBS_REPLICA_NOT_WHOLE: {
    message: '{directory} has no usable replica of the tenant: {why}',
    hint: 'Fail over to its standby, restore it from its archive, or export it from another surviving server with obstandby cluster recover --export FOLDER.',
  },
  OBS_REPLICA_FILE_DAMAGED: {
    kind: 'corrupt',
    message: '{path} is damaged or unreadable: {why}',
    hint: 'The replica was not opened or modified. Remove it from the locality of its tenant and add it again. If there is no other replica, restore from the archive.',
  },
  OBS_REPLICA_COPY_NO_ROOM: {
    kind: 'unavailable',
    message: 'not enough disk space for a copy of tenant {tenant}',
    hint: 'Free disk space on this server; the copy is retried automatically. Or remove this replica from the locality of its tenant.',
  },
  OBS_REPLICA_LOG_MISSING: {
    kind: 'corrupt',
    message: 'the log of tenant {tenant} is missing from {path}',
    hint: 'Restore the directory, or remove this replica from the locality of its tenant and add it again. A replica that lost its log cannot rejoin with an empty one.',
  },
} as const satisfies Record<string, CatalogueRow>;
