/** Errors of the arbiter and observer processes, and of a cluster's arbitration (OBS_ARBITRATION_*). */
import type { CatalogueRow } from '../error-kind.ts';

const sqlState = 'HY000';

export const arbitrationErrors = {
  // --- the arbiter's own process ---
  OBS_ARBITER_JOURNAL_DAMAGED: {
    kind: 'corrupt',
    message: '{path} is damaged at byte {at}: {what}',
    hint: 'The arbiter has lost its promises and can no longer vote. Move its data directory away and start it with an empty one. Then run on a server: obstandby cluster arbiter replace OLD NEW (both may be the same address).',
  },
  OBS_ARBITER_DISK_FAILED: {
    kind: 'disk',
    message: 'could not {what} the journal {path}: {why}',
    hint: 'Check the disk, then restart the arbiter. It acknowledged only promises that were durable.',
  },
  OBS_ARBITER_DIRECTORY_FOREIGN: {
    message: 'data directory {path} does not belong to an arbiter: {why}',
    hint: 'Give the arbiter an empty directory of its own.',
  },
  OBS_ARBITER_DIRECTORY_LOCKED: {
    message: 'data directory {path} is in use by another arbiter',
    hint: 'Stop the other arbiter, or use a different data directory.',
  },
  OBS_OBSERVER_JOURNAL_DAMAGED: {
    kind: 'corrupt',
    message: '{path} is damaged at byte {at}: {what}',
    hint: 'Move the journal away and start the observer without one; never use an older copy. Then run obstandby auto-failover enable again for each pair of sites.',
  },
  OBS_OBSERVER_DISK_FAILED: {
    kind: 'disk',
    message: 'could not {what} the journal {path}: {why}',
    hint: 'Check the disk, then restart the observer. Every answer that it gave was durable.',
  },
  OBS_OBSERVER_DIRECTORY_FOREIGN: {
    message: 'data directory {path} does not belong to an observer: {why}',
    hint: 'Give the observer an empty directory of its own.',
  },
  OBS_OBSERVER_DIRECTORY_LOCKED: {
    message: 'data directory {path} is in use by another observer',
    hint: 'Stop the other observer, or use a different data directory.',
  },
  OBS_OBSERVER_SECRET_SHORT: {
    message: '{path} has fewer than {length} characters',
    hint: 'Put the secret back. Or delete the file, start the observer, and run obstandby auto-failover enable with its new secret.',
  },
  OBS_ARBITER_NO_SUCH_CLUSTER: {
    message: "the arbiter at {address} serves no cluster named '{cluster}'",
    hint: 'Add the cluster and its secret file to clusters in the arbiter configuration, then restart the arbiter.',
    mysql: { number: 4758, sqlState },
  },
  OBS_ARBITER_OTHER_CLUSTER: {
    message: "the arbiter serves another cluster named '{cluster}' ({theirs}), not this one ({ours})",
    hint: 'If that cluster no longer exists, stop the arbiter and run: obstandby arbiter --config FILE --forget {cluster}. Otherwise change the clusterName of one of the two clusters.',
    mysql: { number: 4757, sqlState },
  },
  OBS_ARBITER_FULL: {
    kind: 'unavailable',
    message: 'the arbiter has reached its limit of {limit} log streams',
    hint: 'Start another arbiter for some of the clusters.',
  },

  // --- the arbitration service of a cluster ---
  OBS_ARBITRATION_NONE: {
    message: 'the cluster has no arbitration service{what}',
    hint: 'Start an arbiter (obstandby arbiter --config FILE), then run: obstandby cluster arbiter add HOST:PORT. To see the current arbiter: obstandby cluster arbiter status.',
    mysql: { number: 4747, sqlState },
  },
  OBS_ARBITRATION_EXISTS: {
    message: 'the cluster already has an arbitration service, at {address}',
    hint: 'A cluster has one arbiter. To replace it, run: obstandby cluster arbiter replace {address} NEW.',
    mysql: { number: 4748, sqlState },
  },
  OBS_ARBITRATION_UNREACHABLE: {
    kind: 'unavailable',
    message: 'could not reach the arbiter at {address}: {why}',
    hint: 'Nothing was changed. Check that the arbiter is running, and check its address, its clusters and their secret files, and the network. Then run the command again.',
    mysql: { number: 4758, sqlState },
  },
  OBS_ARBITRATION_NOT_ARBITER: {
    message: 'the process at {address} is not an arbiter: {why}',
    hint: 'Use the address of a process started with: obstandby arbiter --config FILE.',
    mysql: { number: 4758, sqlState },
  },
  OBS_ARBITRATION_WIPED: {
    message:
      'the arbiter at {address} is not the one that was added: it lost its data directory or was told to forget this cluster, so its promises are lost',
    hint: 'Its vote no longer counts. Start it with an empty data directory, then run: obstandby cluster arbiter replace {address} {address}.',
    mysql: { number: 4758, sqlState },
  },
  OBS_ARBITRATION_IN_USE: {
    message: 'the arbitration service is used by {tenants}',
    hint: 'Disable arbitration for each tenant first: obstandby tenant alter TENANT --arbitration off. To use another arbiter: obstandby cluster arbiter replace OLD NEW.',
    mysql: { number: 4179, sqlState },
  },
  OBS_ARBITRATION_REPLICA_COUNT: {
    message: "tenant '{tenant}' has {count} full replica(s); the arbitration service requires exactly 2 or 4",
    hint: "An odd number of full replicas needs no arbiter. To use one, change the locality first: obstandby tenant alter {tenant} --locality 'F@zone1,F@zone2'.",
    mysql: { number: 4179, sqlState },
  },
  OBS_ARBITRATION_LOCALITY: {
    message:
      "locality {target} has {count} full replica(s), but tenant '{tenant}' uses the arbitration service, which requires exactly 2 or 4",
    hint: 'Disable arbitration first: obstandby tenant alter {tenant} --arbitration off.',
    mysql: { number: 4179, sqlState },
  },
  OBS_ARBITRATION_BUSY: {
    message: "tenant '{tenant}' is busy with {what}",
    hint: 'Wait until obstandby tenant jobs and obstandby cluster arbiter status show nothing in progress, then run the command again.',
    mysql: { number: 4179, sqlState },
  },
  OBS_ARBITRATION_PENDING: {
    kind: 'unavailable',
    message: "the arbitration service of tenant '{tenant}' is {state}: {why}",
    hint: 'The change continues in the background; obstandby cluster arbiter status shows its progress. To cancel it, run the opposite command.',
  },
  OBS_ARBITRATION_STALE: {
    kind: 'unavailable',
    message:
      'the arbitration service was removed, but the arbiter at {address} could not be notified and still stores state for this cluster: {why}',
    hint: 'If this is an old address of the arbiter in use, no action is needed. Otherwise, to keep using it for other clusters, stop it and run: obstandby arbiter --config FILE --forget {cluster}.',
    mysql: { number: 4757, sqlState },
  },
  OBS_PARAMETER_VALUE: {
    message: "invalid value '{value}' for parameter {name}: {wanted}",
    hint: 'GV$OB_PARAMETERS shows the parameters and their values.',
    mysql: { number: 1210, sqlState },
  },
} as const satisfies Record<string, CatalogueRow>;
