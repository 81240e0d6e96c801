/** Runs a `token` command on the selected tenants, and prints the results in a form for scripts. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { ErrorCode } from '../../base/catalogue.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { CliCommand } from '../cli-command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import type { Output } from '../output.ts';
import { inRounds } from './rounds.ts';

export interface TenantOptions {
  readonly tenant?: string;
  readonly allTenants?: boolean;
}

interface Line {
  readonly value: object;
  readonly text: string;
}

const callsAtOnce = 8;

export const addTenantOptions = <Target extends CliCommand>(command: Target): Target =>
  command
    .option('--tenant <name>', "the tenant's tokens for libSQL clients, instead of API tokens")
    .option('--all-tenants', 'the same for every tenant; each line starts with the tenant and a tab');

/**
 * Returns the exit code, or undefined if the options select no tenant. With all tenants, one that fails does
 * not stop the others, and one that reports `isDone` needs no change, so the command can be repeated.
 * `confirm` runs last, and returns the places that the change has not reached.
 */
export async function forTenants(
  { api, output }: { readonly api: ApiClient; readonly output: Output },
  { tenant, allTenants }: TenantOptions,
  isDone: ErrorCode | null,
  work: (tenant: string) => Promise<readonly Line[]>,
  confirm?: () => Promise<readonly string[]>,
): Promise<number | undefined> {
  if (tenant !== undefined && allTenants === true) throw usageError('give either --tenant or --all-tenants');
  if (tenant === undefined && allTenants !== true) return undefined;
  const lines: Line[] = tenant === undefined ? [] : [...(await work(tenant))];
  const list = (): Promise<readonly TenantInfo[]> => api.call('tenant-list', {});
  const failed: object[] = [];
  const skipped: string[] = [];
  const workOff = async (names: string[]): Promise<void> => {
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      try {
        for (const { value, text } of await work(name)) lines.push({ value, text: `${name}\t${text}` });
      } catch (error) {
        if (!isObError(error)) throw error;
        if (error.code === isDone) skipped.push(name);
        else failed.push({ tenant: name, error: error.toJSON() });
        output.note(`Skipped ${name}: ${error.message}`);
      }
    }
  };
  const late = await inRounds(tenant === undefined ? await list() : [], list, async tenants => {
    const names = tenants.map(({ name }) => name);
    await Promise.all(Array.from({ length: callsAtOnce }, () => workOff(names)));
  });
  for (const { tenant: name, detail, error } of late) {
    failed.push({
      tenant: name,
      error: error ?? new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name }).toJSON(),
    });
    output.note(`Skipped ${name}: ${detail}`);
  }
  lines.sort((a, b) => (a.text < b.text ? -1 : 1));
  const tokens = lines.map(({ value }) => value);
  const unconfirmedCopies = await confirm?.();
  if (output.json || lines.length > 0)
    output.result(
      { ok: failed.length === 0, tokens, skipped, failed, unconfirmedCopies },
      lines.map(({ text }) => text),
    );
  return failed.length === 0 && !unconfirmedCopies?.length ? exitCodes.done : exitCodes.incomplete;
}
