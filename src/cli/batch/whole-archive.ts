/** `archive list`, `archive verify` and `tenant export` for every tenant of a location, without a server. */
import { basename, join } from 'node:path';
import { type ActionResult, selectTenants } from '../../api/tenant-batch.ts';
import { ObError } from '../../base/errors.ts';
import { ArchiveLocation, takeTenant, whyOutdated } from '../../server/archive-location.ts';
import { type ManyTenants, reportOutcomes, runWithProgress } from './batch.ts';
import { exitCodes } from '../exit-codes.ts';
import type { Output } from '../output.ts';
import { makeFolder, writeExport } from '../transfer.ts';

/** Dropped tenants are included for as long as they can be restored. */
export async function inspectAll(
  output: Output,
  uri: string,
  { pattern, parallel }: Pick<ManyTenants, 'pattern' | 'parallel'>,
  kind: 'list' | 'verify',
): Promise<number> {
  await using archive = await ArchiveLocation.open(uri);
  const { histories, warnings, isDamaged } = await archive.inventory(null);
  const kept = selectTenants(histories, pattern).filter(
    ({ state, absence }) => state !== 'dropped' || !absence,
  );
  const outcomes = await runWithProgress(output, kept, parallel, async history => {
    const { name: tenant, incarnation, state, note, absence } = history;
    if (absence !== null) throw absence;
    const problems = kind === 'verify' ? (await archive.verify({ incarnation })).problems : [];
    if (problems.length > 0)
      throw new ObError('OBS_ARCHIVE_UNSOUND', { tenant, count: problems.length, first: problems[0] });
    const result = await archive.restorable({ incarnation });
    const detail = note === '' ? result.detail : `${note} (${incarnation}); ${result.detail}`;
    return { ...result, detail, incarnation, life: state };
  });
  const exitCode = reportOutcomes(output, outcomes, ...warnings);
  return kind === 'verify' && isDamaged && exitCode === exitCodes.done ? exitCodes.incomplete : exitCode;
}

export async function exportAll(
  output: Output,
  uri: string,
  { pattern, parallel }: ManyTenants,
  time: number | null,
  folder: string,
  sites: readonly string[] | undefined,
  isSalvage: boolean,
): Promise<number> {
  await using archive = await ArchiveLocation.open(uri);
  const { histories, warnings } = await archive.inventory(time, sites);
  const tenants = await archive.plan(histories, pattern, time);
  makeFolder(folder);
  const outcomes = await runWithProgress(output, tenants, parallel, tenant =>
    takeTenant(tenant, async (): Promise<ActionResult> => {
      const { name, incarnation, until, isShortened } = tenant;
      const file = join(folder, `${basename(name)}.db`);
      const notes = [file];
      const doubts: string[] = [];
      const warnings = await writeExport(file, isSalvage, async path => {
        const head = await archive.copy({ incarnation }, until, path, text => notes.push(text));
        const why = time === null ? whyOutdated(tenant, head) : null;
        if (why !== null) doubts.push(why);
      });
      return {
        state: doubts.length === 0 && !isShortened ? 'done' : 'incomplete',
        detail: [...notes, ...warnings, ...doubts].join('; '),
      };
    }),
  );
  return reportOutcomes(output, outcomes, ...warnings);
}
