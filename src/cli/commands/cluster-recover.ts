/** `obstandby cluster recover`: the last server of a cluster continues alone, or exports what it has. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ActionResult, TenantOutcome } from '../../api/tenant-batch.ts';
import { isObError, type ObError } from '../../base/errors.ts';
import { momentText } from '../../base/moment.ts';
import { readConfig } from '../../server/entry.ts';
import type { SurvivingTenant } from '../../server/survivor/survivor.ts';
import { reportOutcomes, runWithProgress } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import type { Output } from '../output.ts';
import { configDefaultText, configPath, processEnvironment } from '../options/program-options.ts';

interface RecoverOptions {
  readonly config?: string;
  readonly plan?: boolean;
  readonly export?: string;
  readonly acceptLoss?: boolean;
}

const lossWarning =
  'Commits after these times are lost, if the other servers made any. For sys, that includes dropped ' +
  'tenants and revoked API tokens that no archive has recorded. A last write whose client got ' +
  'no response may be included.';

const noReplicaStep =
  'To take a tenant without a usable replica from its archive, start the recovered server, and run ' +
  'obstandby tenant drop NAME --force, then obstandby tenant undrop NAME.';

const unexported = (outcome: TenantOutcome): TenantOutcome =>
  outcome.state === 'incomplete'
    ? {
        ...outcome,
        detail: `only the archive lists it; use obstandby tenant export ${outcome.tenant} with --from`,
      }
    : outcome;

export function addRecover(cluster: CliCommand): void {
  cluster
    .command('recover')
    .option(
      '-c, --config <file>',
      `configuration file of the stopped server (${configDefaultText('server')})`,
    )
    .option('--plan', 'show what this server has of each tenant')
    .option('--export <folder>', 'write each tenant to a SQLite file, and leave the cluster as it is')
    .option('--accept-loss', 'continue as a cluster of one, without the commits that only other servers had')
    .option('--json', 'print the result as one line of JSON')
    .description('Recover from one stopped server after a majority of the cluster is lost for good')
    .examples(
      'cluster recover --plan --config server-1.yaml',
      'cluster recover --accept-loss --config server-1.yaml',
    )
    .run(recover);
}

/** The surviving replica may have the last copy of its rows, so even a damaged file is kept. */
const isSalvage = true;

async function recover(output: Output, options: RecoverOptions): Promise<number> {
  if ([options.plan, options.export, options.acceptLoss].filter(Boolean).length !== 1)
    throw usageError('specify exactly one of --plan, --export FOLDER and --accept-loss');
  const { Survivor } = await import('../../server/survivor/survivor.ts');
  const { makeFolder, writeExport } = await import('../transfer.ts');
  const config = readConfig(configPath(options, 'server'), processEnvironment);
  const isExport = options.export !== undefined;
  using survivor = await Survivor.open(config, undefined, isExport);
  const all = await survivor.tenants();
  if (!isExport) await survivor.mustBeLast(all);
  const { ended, absent, warnings, unread } = await survivor.compareWithArchives();
  const saveIntactPart = async (tenant: SurvivingTenant, damage: ObError): Promise<ActionResult> => {
    const folder = options.export;
    const part = folder === undefined ? null : await survivor.intactPartOf(tenant);
    if (folder === undefined || part === null) throw damage;
    const file = join(folder, `${tenant.name}.db`);
    makeFolder(folder);
    await writeExport(file, isSalvage, path => part.copyTo(path));
    const detail = `${file} has only the commits up to ${momentText(part.endScn)}: ${damage.message}`;
    return { state: 'incomplete', detail };
  };
  const take = async (tenant: SurvivingTenant): Promise<ActionResult> => {
    const { name, replica, isListed } = tenant;
    const ending = isExport ? undefined : ended.get(tenant.id);
    if (isObError(replica) && ending !== undefined) return { state: 'incomplete', detail: ending };
    if (isObError(replica)) return saveIntactPart(tenant, replica);
    const reach = `its log ends at ${momentText(replica.endScn)}`;
    if (isListed && !isExport && ending === undefined)
      return { state: options.plan ? 'planned' : 'done', detail: reach };
    // The file of an unlisted tenant moves with its replica, so that an erase finds both.
    const [current, aside] = survivor.foldersOf(tenant);
    const folder = options.export ?? current;
    const file = join(folder, `${name}.db`);
    if (!options.plan && (isExport || !existsSync(file))) {
      makeFolder(folder);
      for (const warning of await writeExport(file, isSalvage, path => replica.copyTo(path)))
        output.note(`warning: ${file}: ${warning}`);
    }
    const note = ended.has(tenant.id) ? '; its archive says that it was dropped or erased' : '';
    if (isExport) return { state: 'done', detail: `${file}; ${reach}${note}` };
    const saved = join(aside, `${name}.db`);
    if (ending !== undefined) return { state: 'incomplete', detail: `only saved as ${saved}; ${ending}` };
    return { state: 'incomplete', detail: `${reach}; sys does not list it, so it is only saved as ${saved}` };
  };
  const tenants = all.filter(({ name }) => !isExport || name !== 'sys');
  const outcomes = await runWithProgress(output, tenants, 1, take);
  const lost = survivor.lostServers.map(({ address }) => address).join(', ');
  if (options.acceptLoss) await survivor.continueAlone(all, ended);
  const notes = isExport ? [] : [...warnings, ...unread];
  if (!isExport && all.some(({ id, replica, isListed }) => isListed && isObError(replica) && !ended.has(id)))
    notes.push(noReplicaStep);
  const exitCode = reportOutcomes(
    output,
    [...outcomes, ...(isExport ? absent.map(unexported) : absent)],
    lossWarning,
    ...notes,
  );
  if (options.plan) output.note(`To continue without ${lost}: obstandby cluster recover --accept-loss`);
  if (options.acceptLoss) output.note('This server is now a cluster of one. Start it: obstandby server');
  return exitCode === exitCodes.done && !isExport && unread.length > 0 ? exitCodes.incomplete : exitCode;
}
