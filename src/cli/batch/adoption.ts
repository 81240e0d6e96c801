/** Adopts many files concurrently and reports each outcome. A refused file does not stop the others. */
import type { TenantPlacement } from '../../api/cluster/cluster-types.ts';
import { type ActionResult, runBatch, type TenantOutcome } from '../../api/tenant-batch.ts';
import type { StepReport } from '../../api/tenant-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { hasOrigin } from '../../base/origin-mark.ts';
import { countText } from '../../base/quantities.ts';
import type { FolderFile } from '../../server/sqlite/sqlite-folder.ts';
import { showProgress } from './batch.ts';
import { type CommandContext, nullOnObError, passwordFrom } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import { ForeignKeyChoice, type ForeignKeys } from '../options/foreign-keys.ts';
import { placementOf } from '../options/placement.ts';
import { stepText } from '../output.ts';
import { adopt, originOf } from '../transfer.ts';

export interface AdoptOptions extends TenantPlacement {
  readonly dialect?: 'mysql' | 'sqlite';
  readonly foreignKeys?: ForeignKeys;
  readonly passwordFile?: string;
}

export interface AdoptionRules {
  /** Applies if the tenant exists. `compare` skips one adopted from this file, and refuses any other. */
  readonly ifExists: 'refuse' | 'skip' | 'compare';
  readonly parallel: number;
  /** Only reports the names. */
  readonly plan?: boolean | undefined;
}

type TenantSettings = Omit<Parameters<typeof adopt>[2], 'name'>;

export function tenantSettings({ output }: CommandContext, options: AdoptOptions): TenantSettings {
  const rootPassword = passwordFrom(options) ?? '';
  if (rootPassword === '')
    output.note(
      "root gets no password, so only root and the owner of the data directory can log in, on the server's machine. To give it one, set OBSTANDBY_PASSWORD.",
    );
  const foreignKeys = new ForeignKeyChoice(options.foreignKeys);
  return { rootPassword, dialect: options.dialect, foreignKeys, ...placementOf(options) };
}

/** Returns the incarnation of each tenant, by name. */
export async function takenNames({ api }: CommandContext): Promise<Map<string, string>> {
  // The server removes the remains of an interrupted adoption when their name is used again.
  const listed = (await api.call('tenant-list', {})).filter(
    ({ status }) => status !== 'CREATING' && status !== 'DROPPING',
  );
  return new Map(listed.map(({ name, incarnation }) => [name, incarnation]));
}

interface Adoptions {
  readonly tenants: readonly (TenantOutcome & { readonly file: string | undefined; readonly ok: boolean })[];
  readonly warnings: readonly string[];
}

/** Prints only progress and warnings. */
export async function adoptEach(
  context: CommandContext,
  files: readonly FolderFile[],
  settings: TenantSettings,
  { ifExists, parallel, plan = false }: AdoptionRules,
): Promise<Adoptions> {
  const { api, output } = context;
  const incarnations = await takenNames(context);
  const warnings: string[] = [];
  let outage: ObError | undefined;

  let ended = 0;
  /** The current step of each file that is being adopted, oldest first. */
  const steps = new Map<string, string>();
  const show = (name: string, report: StepReport): void => {
    // A log gets a line only when a file has ended.
    if (!process.stderr.isTTY) return;
    steps.set(name, `${name}: ${stepText(report)}`);
    showProgress(output, ended, files.length, steps.values().next().value ?? '');
  };

  const adoptOne = async ({ name, file, relative, refusal }: FolderFile): Promise<ActionResult> => {
    const incarnation = incarnations.get(name);
    if (incarnation !== undefined) {
      if (ifExists === 'refuse') throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name });
      if (
        ifExists === 'compare' &&
        !hasOrigin(incarnation, await originOf(file, relative, { name, ...settings }))
      )
        throw refusal ?? new ObError('OBS_ADOPT_DIFFERENT', { tenant: name });
      return { state: 'skipped', detail: `Tenant ${name} already exists` };
    }
    const obstacle = refusal ?? outage;
    if (obstacle !== undefined) throw obstacle;
    if (plan) return { state: 'planned', detail: `Tenant ${name} would be created` };
    try {
      const found = await adopt(api, file, { name, ...settings }, report => show(name, report), relative);
      warnings.push(...found.map(warning => `${file}: ${warning}`));
    } catch (error) {
      // Without a server, copying and checking the remaining files would only delay the report.
      if (isObError(error, 'OBS_API_UNREACHABLE')) outage = error;
      throw error;
    } finally {
      steps.delete(name);
    }
    return { state: 'done', detail: `Tenant ${name} is ready. To connect: obstandby sql ${name}` };
  };

  showProgress(output, 0, files.length, '');
  const outcomes = await runBatch(files, adoptOne, {
    parallel,
    now: () => performance.now(),
    onOutcome: ({ tenant }, count, total) => {
      ended = count;
      showProgress(output, ended, total, steps.values().next().value ?? tenant);
    },
  });
  const tenants = outcomes.map((each, index) => ({
    ...each,
    file: files[index]?.file,
    ok: each.state !== 'failed',
  }));
  return { tenants, warnings };
}

/** Returns the exit code. */
export async function adoptAll(
  context: CommandContext,
  files: readonly FolderFile[],
  options: AdoptOptions,
  rules: AdoptionRules,
): Promise<number> {
  const { output } = context;
  const { plan = false } = rules;
  const { tenants, warnings } = await adoptEach(context, files, tenantSettings(context, options), rules);
  const count = (wanted: string): number => tenants.filter(({ state }) => state === wanted).length;
  const failed = tenants.filter(each => !each.ok);
  const lines = [
    ...tenants
      .filter(each => each.ok && (plan || tenants.length <= 10))
      .map(({ file, tenant }) => `${file} → ${tenant}`),
    // One hint for each kind of refusal.
    ...[...Map.groupBy(failed, ({ error }) => error?.code).values()].flatMap(group => [
      ...group.map(({ file, detail }) => `Refused ${file}: ${detail}`),
      `  → ${group[0]?.error?.hint}`,
    ]),
    `${countText(tenants.length, 'database')}: ${plan ? `${count('planned')} to adopt` : `${count('done')} adopted`}, ` +
      `${count('skipped')} already there, ${failed.length} refused.`,
    ...(count('done') === 0 ? [] : await backupText(context)),
  ];
  output.result({ ok: failed.length === 0, tenants, warnings }, lines);
  if (failed.length === 0) return exitCodes.done;
  if (failed.length < tenants.length) return exitCodes.incomplete;
  return failed.some(({ error }) => error?.kind === 'unknown') ? exitCodes.unknown : exitCodes.failed;
}

async function backupText({ api }: CommandContext): Promise<string[]> {
  const site = await api.call('site-status', {}).catch(nullOnObError);
  if (site === null) return [];
  // After a role change, tenants may inherit the archive of a paired site.
  if (site.defaultArchive === null && site.pairings.length > 0)
    return ['This site has no default archive of its own. To see whether they get backups: obstandby status'];
  return site.defaultArchive === null
    ? ['They have no backups. To archive every tenant: obstandby archive default URI']
    : [
        `Their first backups to ${site.defaultArchive} run in the background. To watch them: obstandby status`,
      ];
}
