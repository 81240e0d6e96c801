/** Errors of the config server and of its watchers. */
import type { CatalogueRow } from '../error-kind.ts';

export const routeErrors = {
  OBS_ROUTES_BUSY: {
    kind: 'unavailable',
    message: 'this config server already holds {limit} watch requests',
    hint: 'Try again later, or run fewer proxies and clients against this site.',
  },
  OBS_ROUTES_CACHE_UNREADABLE: {
    message: 'cannot use the route cache {path}: {why}',
    hint: 'It is written again when a config server responds. Until then, no routes are known.',
  },
  OBS_ROUTES_CACHE_UNWRITABLE: {
    kind: 'unavailable',
    message: 'cannot write the route cache {path}: {why}',
    hint: 'Check the permissions and free space of its directory. Routing continues, but a restart depends on the config servers.',
  },
} as const satisfies Record<string, CatalogueRow>;
