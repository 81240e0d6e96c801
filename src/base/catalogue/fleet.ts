/** Errors in the management of proxy fleets. */
import type { CatalogueRow } from '../error-kind.ts';

export const fleetErrors = {
  OBS_FLEET_NOT_FOUND: {
    message: "there is no {what} named '{name}'",
    hint: 'Run obstandby proxy list to see the fleets, their clusters and the proxies that report to this site.',
  },
  OBS_FLEET_EXISTS: {
    message: "the {what} '{name}' already exists",
    hint: 'Choose another name, or run obstandby proxy list to see it.',
  },
  OBS_FLEET_FULL: {
    message: 'the limit of {max} {what} is reached',
    hint: 'Delete one that is no longer needed, then try again.',
  },
  OBS_FLEET_BUSY: {
    kind: 'unavailable',
    message: "fleet '{fleet}' is being changed by {operation}",
    hint: 'Wait until obstandby proxy list no longer shows the operation, then try again.',
  },
  OBS_FLEET_IN_SERVICE: {
    message: "this would leave fleet '{fleet}' without a running proxy",
    hint: 'Add another proxy first. To stop serving its clients, repeat the command with --force.',
  },
  OBS_FLEET_LAST_CLUSTER: {
    message: "'{cluster}' is the only connectable cluster of fleet '{fleet}'",
    hint: 'Add another one with obstandby proxy fleet connect, or delete the fleet.',
  },
  OBS_FLEET_OTHER_CLUSTERS: {
    message: "proxy '{proxy}' serves cluster '{cluster}', which is not connectable in fleet '{fleet}'",
    hint: 'Its clients would be cut off. Add the cluster with obstandby proxy fleet connect, then take over the proxy.',
  },
  OBS_FLEET_PARAMETER: {
    message: '{value} is not a valid value for {parameter}; the range is {range}',
    hint: 'Run obstandby proxy parameters to see the parameters and their values.',
  },
  OBS_FLEET_TOKEN: {
    message: 'the {what} is not valid at this site',
    hint: 'A join token works once, within a day. Get a new one with obstandby proxy add, then run obstandby proxy join.',
  },
  OBS_FLEET_UNREACHABLE: {
    kind: 'unavailable',
    message: "proxy '{proxy}' does not report to this site",
    hint: 'Start it with obstandby proxy run, or remove it with obstandby proxy delete. Then try again.',
  },
  OBS_FLEET_VERSION: {
    message: "version '{version}' is not installed at proxy '{proxy}', which has {installed}",
    hint: "Install it in the directory that versionsDirectory names in the proxy's configuration.",
  },
  OBS_FLEET_STEP_FAILED: {
    kind: 'unavailable',
    message: "proxy '{proxy}' failed to start version {version}: {why}. {rollback}",
    hint: "Read the proxy's log, and check the versions with obstandby proxy list. Then repeat the command.",
  },
} as const satisfies Record<string, CatalogueRow>;
