/** Errors of `reinstate`, `drill` and the repair of a site's only replica. */
import type { CatalogueRow } from '../error-kind.ts';

export const rejoinErrors = {
  OBS_ROLE_REINSTATE_REFUSED: {
    message: "tenant '{tenant}' cannot be reinstated: {why}",
    hint: 'Nothing was changed. Check obstandby status {tenant}. To name the primary: obstandby reinstate {tenant} --from HOST:PORT --user USER@TENANT --password-file FILE',
  },
  OBS_REINSTATE_NO_SPACE: {
    message:
      "reinstating tenant '{tenant}' needs {neededBytes} bytes of disk space, and {freeBytes} are free",
    hint: 'Nothing was changed. Free space in the data directory, then run obstandby reinstate {tenant} again.',
  },
  OBS_REINSTATE_FAILED: {
    kind: 'unavailable',
    message: "reinstating tenant '{tenant}' failed: {why}",
    hint: 'The tenant still has its data. Fix the cause, then run obstandby reinstate {tenant} again.',
  },
  OBS_REPLICA_NOT_REPAIRED: {
    message: "the damaged replica of tenant '{tenant}' was not repaired: {why}",
    hint: 'Its files were kept, and the server tries again. For the manual steps, run obstandby status {tenant}.',
  },
  OBS_DRILL_NOT_STANDBY: {
    message: "tenant '{tenant}' is not a standby",
    hint: 'Run the drill at the standby site. For a fenced old primary, first run obstandby reinstate {tenant}.',
  },
  OBS_DRILL_FAILED: {
    message: "the drill of tenant '{tenant}' failed: {why}",
    hint: 'The standby was not changed. Check the free disk space, and compare the standby with its primary: obstandby verify {tenant}',
  },
} as const satisfies Record<string, CatalogueRow>;
