/**
 * Asks for confirmation before dropping a tenant that may be the only copy of its data. Only a standby that
 * is following its source is known to be a copy.
 */
import type { TenantInfo } from '../api/tenant-types.ts';
import { ObError } from '../base/errors.ts';
import { countText } from '../base/quantities.ts';
import { ask } from './question.ts';

export function lastCopy({ role, standby, name }: TenantInfo): string | null {
  if (role === 'PRIMARY') return `tenant '${name}' is primary here`;
  if (standby?.syncStatus === 'NORMAL') return null;
  return `tenant '${name}' is not currently following a source`;
}

/** Resolves when the name was typed on a terminal. Throws OBS_CLI_UNCONFIRMED otherwise. */
export const confirmDrop = (name: string, why: string): Promise<void> =>
  confirm(
    name,
    `${why}, so this may be the only copy of its data. Type the tenant name to drop it: `,
    new ObError('OBS_CLI_UNCONFIRMED', { why }),
  );

export const confirmDropOfMany = (count: number, pattern: string): Promise<void> =>
  confirm(
    String(count),
    'This may be the only copy of their data. Type the number of tenants to drop them: ',
    new ObError('OBS_CLI_UNCONFIRMED', {
      why: `the selection '${pattern}' has ${countText(count, 'tenant')}`,
      nextStep: 'This may be the only copy of their data. To drop them anyway, add --yes.',
    }),
  );

export const confirmErase = (tenant: string): Promise<void> =>
  confirm(
    tenant,
    'This cannot be undone. Type the tenant name to erase it: ',
    new ObError('OBS_CLI_ERASE_UNCONFIRMED', { tenant }),
  );

async function confirm(expected: string, question: string, refusal: ObError): Promise<void> {
  if ((await ask(question)) !== expected) throw refusal;
}
