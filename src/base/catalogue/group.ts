/** Errors of tenant groups. */
import type { CatalogueRow } from '../error-kind.ts';

export const groupErrors = {
  OBS_GROUP_MEMBER: {
    message: 'tenant {tenant} belongs to group {group}, whose members have one role',
    hint: 'Run the command for the whole group: obstandby group {command} {group}',
  },
  OBS_GROUP_UNKNOWN: {
    message: "this site has no group named '{group}'",
    hint: 'List the groups with obstandby group list.',
  },
  OBS_GROUP_REFUSED: {
    message: 'cannot {what} group {group}: {why}',
    hint: 'Next: {next}',
  },
  OBS_GROUP_LEFT_OUT: {
    kind: 'unavailable',
    message:
      'tenant {tenant} does not accept writes: group {group} has failed over to another site without it',
    hint: 'Its data is intact. To use it by itself, dissolve the group at this site: obstandby group drop {group} --force',
  },
} as const satisfies Record<string, CatalogueRow>;
