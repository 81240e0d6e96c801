/** The rules of a tenant group. */
import { closedScnMarginMs } from '../../../src/base/limits.ts';
import type { GroupCut } from '../../../src/role/group/cut.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import type { ModelSite } from '../role/site.ts';
import type { World } from '../role/world.ts';

/**
 * `id` and `acknowledged` come from one counter, so they order the start of one commit and the end of
 * another.
 */
export interface Commit {
  readonly id: number;
  readonly tenant: string;
  acknowledged: number;
}

/** Y1. No failover passes a running primary here, because sites fail only by crashing. */
export function checkOneSite(members: readonly World[]): void {
  const writable = members.flatMap(world => world.primaries());
  if (writable.every(({ name }) => name === writable[0].name)) return;
  throw new InvariantBroken(
    `Y1: writable at once: ${writable.map(({ name, row }) => `${row.tenant} at ${name}`).join(', ')}`,
  );
}

/** Y2 for a failover with that cut, and W2 without one. Returns the commits that survive at `copies`. */
export function checkCut(
  commits: readonly Commit[],
  copies: readonly ModelSite[],
  cut: GroupCut | null,
): Commit[] {
  const ids = new Set(
    copies.flatMap(({ log }) => log.flatMap(entry => (entry.kind === 'write' ? entry.id : []))),
  );
  const kept = commits.filter(({ id }) => ids.has(id));
  const last = kept.at(-1);
  for (const { id, tenant, acknowledged } of commits.filter(commit => !ids.has(commit.id))) {
    if (cut === null && Number.isFinite(acknowledged))
      throw new InvariantBroken(`W2: commit ${id} of ${tenant} is lost`);
    if (cut?.flaw === null && last !== undefined && acknowledged < last.id)
      throw new InvariantBroken(
        `Y2: commit ${last.id} of ${last.tenant} survives without the earlier ${id} of ${tenant}`,
      );
  }
  return kept;
}

/** Y4. Entries that follow each other within a microsecond add a little to the skew of the clocks. */
export function checkTime(scn: number, now: number): void {
  if (scn < now || scn > now + (closedScnMarginMs + 1) * 1_000)
    throw new InvariantBroken(`Y4: an entry at ${now} has SCN ${scn}`);
}
