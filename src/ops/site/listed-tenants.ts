/** What a site tells a paired site about each of its tenants. */
import { z } from 'zod';
import { obstacleKinds, obstacleOf } from '../../api/status/readiness.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { RemoteTenant } from './reconcile-core.ts';

/** A full page of tenants with obstacles must fit one message, so only the first ones have their text. */
const problemLengthMax = 100;
const problemsMax = 100;
/** An obstacle of a kind that a later release adds is ignored. */
export const listedObstacle = z
  .object({ kind: z.enum(obstacleKinds), problem: z.string().max(problemLengthMax) })
  .optional()
  .catch(undefined);

/**
 * Ordered by name. `unfinished` has the ids of the tenants whose creation or removal has not ended. They are
 * listed without a role, so that the paired site creates no standby of them. Their own status is not enough:
 * a replica that has restarted does not know that its tenant's creation was interrupted. The root service
 * removes such a tenant, and a standby of it would block the name at the paired site.
 */
export const listed = (tenants: readonly TenantInfo[], unfinished: readonly number[]): RemoteTenant[] => {
  let problems = 0;
  return tenants
    .toSorted((one, two) => (one.name < two.name ? -1 : 1))
    .map(info => {
      const { name, incarnation, role, status } = info;
      const found = obstacleOf(info);
      const obstacle = found && {
        ...found,
        problem: ++problems > problemsMax ? 'it is not ready' : found.problem.slice(0, problemLengthMax),
      };
      const isKnown =
        status === 'NORMAL' &&
        !unfinished.includes(info.tenantId) &&
        knowsRole(info) &&
        (role === 'PRIMARY' || role === 'STANDBY');
      return {
        name,
        incarnation,
        role: isKnown ? role : null,
        epoch: info.roleEpoch,
        ...(obstacle && { obstacle }),
      };
    });
};
