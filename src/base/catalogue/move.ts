/** Errors of moving a tenant to another pair. */
import type { CatalogueRow } from '../error-kind.ts';

export const moveErrors = {
  OBS_MOVE_REFUSED: {
    message: "cannot move tenant '{tenant}': {why}",
    hint: 'Next: {next}.',
  },
  OBS_MOVE_ROLLED_BACK: {
    message: "the move of tenant '{tenant}' to {site} was rolled back: {why}",
    hint: 'The tenant stays with this pair. To try again, create another invitation at {site}: obstandby invite tenant {tenant}',
  },
  OBS_MOVE_UNFINISHED: {
    kind: 'unknown',
    message: "the move of tenant '{tenant}' to {site} has not ended: {detail}",
    hint: 'It continues by itself; see obstandby status here and at {site}. To wait for it: obstandby tenant move {tenant}. To give it up, add --cancel.',
  },
} as const satisfies Record<string, CatalogueRow>;
