/**
 * Runs `verify`. The database is compared one range of pages at a time: every copy reads the range, the
 * newest of their log ends is chosen, and every copy hashes the range as of that LSN. Pages that are equal at
 * one LSN stay equal under the same redo, so the result holds at the LSN of the last range. Memory and
 * retained log do not depend on the size of the database.
 *
 * Must never report a copy as equal unless it took part in every range.
 */
import type { z } from 'zod';
import type { Progress } from '../../api/tenant-types.ts';
import type { CopyResult, Verification } from '../../api/verify-types.ts';
import { isObError, type ObError } from '../../base/errors.ts';
import { type Lsn, lsn } from '../../base/scalars.ts';
import { parseBody } from '../../rpc/node-body.ts';
import { differences } from './comparison.ts';
import { discover, type Exclusion, exclusionOf, type ReachedCopy } from './discovery.ts';
import { catchUpMsMax, listedPagesMax, rangeBytesMax, rangePagesMax } from './limits.ts';
import { hashResponse, type ReplicaStep, readResponse } from './messages.ts';
import { VerifySite, type VerifySiteOptions } from './site.ts';

interface Copy extends ReachedCopy {
  /** Why the copy left the comparison. */
  failure: ObError | null;
  /** For some range, no other copy was left to compare with. */
  wasAlone: boolean;
  differentPages: number;
  readonly pages: number[];
  /** Some of its differing pages have no most common version. */
  isTied: boolean;
}

export interface VerifyOptions {
  readonly bytesPerSecond: number;
  /** Defaults to as many as the limits allow. */
  readonly rangePages?: number;
}

/** Differences and absent copies are reported in the result. */
export async function verifyTenant(
  local: VerifySiteOptions,
  { bytesPerSecond, rangePages = rangePagesMax }: VerifyOptions,
  progress: Progress,
): Promise<Verification> {
  const { host, replica, hasher } = local;
  const site = new VerifySite(local);
  const started = host.clock.now();
  const report = (state: 'running' | 'done', detail: string): void =>
    progress({ step: 'compare pages', site: '', state, detail, ms: host.clock.now() - started });
  const { pageBytes } = replica.engine.state();
  const { reached, excluded } = await discover(site);
  const copies = reached.map(
    (copy): Copy => ({
      ...copy,
      failure: null,
      wasAlone: false,
      differentPages: 0,
      pages: [],
      isTied: false,
    }),
  );
  const isOnlyCopy = copies.length + excluded.length === 1;
  const common = { run: host.random.uuid(), bytesPerSecond };
  const pages = Math.min(rangePages, rangeBytesMax / pageBytes);
  const catchUpMs = Math.min(host.settings.catchUpMs, catchUpMsMax);

  let comparedAt: Lsn | null = null;
  let comparedPages = 0;
  // Pages added after the first range are skipped, or a run on a fast-growing database would never end.
  let lastPage = Number.POSITIVE_INFINITY;
  report('running', `${copies.length} copies`);
  for (let firstPage = 1; firstPage <= lastPage; firstPage += pages) {
    hasher.mustBeOpen();
    const read = await runStep(site, copies, { ...common, kind: 'read', firstPage, pages }, readResponse);
    const at = lsn(Math.max(0, ...read.map(({ endLsn }) => endLsn)));
    const hashed = await runStep(site, copies, { ...common, kind: 'hash', lsn: at, catchUpMs }, hashResponse);
    if (hashed.length === 0) break;
    const found = differences(hashed.map(({ hashes }) => Buffer.from(hashes, 'base64')));
    for (const [position, { copy }] of hashed.entries()) {
      copy.wasAlone ||= hashed.length === 1 && !isOnlyCopy;
      for (const { index, isMinority } of found[position] ?? []) {
        noteDifference(copy, firstPage + index);
        copy.isTied ||= !isMinority;
      }
    }
    const size = Math.max(...hashed.map(({ databasePages }) => databasePages));
    lastPage = Math.min(lastPage, size);
    comparedAt = at;
    comparedPages = Math.min(size, firstPage + pages - 1);
    report('running', `${Math.min(comparedPages, lastPage)} of ${lastPage} pages at LSN ${at}`);
  }
  report('done', `${comparedPages} pages`);
  return {
    tenant: replica.tenant.name,
    site: host.siteId,
    lsn: comparedAt,
    pages: comparedPages,
    pageBytes,
    copies: [...copies.map(resultOf), ...excluded.map(copy => ({ ...copy, state: 'not-compared' as const }))],
  };
}

/** Runs a step on all remaining copies at once. A copy that fails leaves the comparison. */
async function runStep<Shape extends z.ZodObject>(
  site: VerifySite,
  copies: readonly Copy[],
  step: ReplicaStep,
  shape: Shape,
): Promise<(z.output<Shape> & { readonly copy: Copy })[]> {
  const responses = copies
    .filter(({ failure }) => failure === null)
    .map(async copy => {
      try {
        const response = await site.request({ via: copy.via, target: { node: copy.node, step } });
        return [{ ...parseBody(shape, response), copy }];
      } catch (error) {
        if (!isObError(error)) throw error;
        copy.failure = error;
        return [];
      }
    });
  return (await Promise.all(responses)).flat();
}

function noteDifference(copy: Copy, page: number): void {
  copy.differentPages += 1;
  if (copy.pages.length < listedPagesMax) copy.pages.push(page);
}

const alone: Exclusion = { reason: 'no-other-copy', detail: 'no other copy could be compared with it' };

function resultOf({ identity, failure, wasAlone, differentPages, pages, isTied }: Copy): CopyResult {
  if (differentPages > 0)
    return { ...identity, state: 'different', cause: isTied ? 'tie' : 'minority', differentPages, pages };
  if (failure?.code === 'OBS_TENANT_PAGE_DAMAGED') {
    const page = Number(failure.details['page']);
    return { ...identity, state: 'different', cause: 'checksum', differentPages: 1, pages: [page] };
  }
  if (failure !== null) return { ...identity, state: 'not-compared', ...exclusionOf(failure) };
  return wasAlone ? { ...identity, state: 'not-compared', ...alone } : { ...identity, state: 'equal' };
}
