/** Divides a role change of many tenants into units, in the order in which they start. Pure. */
import { type ColdStandby, pagesOf } from './cold-standby.ts';

/** A tenant whose role is to change. */
export interface Candidate {
  readonly name: string;
  /** Null if it changes alone. */
  readonly group: string | null;
  /** The SCN at which its log ends, or 0 if that is unknown. */
  readonly lastWrite: number;
}

/** Cold standbys whose roles change together, without a leader. */
export interface Page {
  readonly kind: 'page';
  /** The one with the latest write comes first. */
  readonly standbys: readonly ColdStandby[];
  /** Short pages run one at a time. The others may wait for another site, so they run side by side. */
  readonly isShort: boolean;
  /** No further page waits for this one. */
  readonly isLast: boolean;
}

/** Cold tenants that are divided into units only in their turn, because their records take long to read. */
export interface Remainder {
  readonly kind: 'remainder';
  readonly members: readonly string[];
  readonly plan: () => Promise<readonly Unit[]>;
}

/** What takes one of the authority's `parallel` slots. */
export type WarmUnit =
  | { readonly kind: 'tenant'; readonly name: string }
  | { readonly kind: 'group'; readonly name: string; readonly members: readonly string[] };

export type Unit = WarmUnit | Page | Remainder;

/** An operator's command, or the revocation of the other site's lease. */
export type AuthorityKind = 'command' | 'revocation';

export function namesOf(unit: Unit): readonly string[] {
  if (unit.kind === 'page') return unit.standbys.map(({ row }) => row.tenant);
  return unit.kind === 'tenant' ? [unit.name] : unit.members;
}

/**
 * Puts every candidate into exactly one unit. `cold` has the standbys that may change without a leader. The
 * tenants with the latest writes come first, so that those in use do not wait for thousands of idle ones.
 */
export function planSiteChange(
  candidates: readonly Candidate[],
  cold: readonly ColdStandby[],
  authority: AuthorityKind,
): Unit[] {
  const alone = new Set(candidates.flatMap(({ name, group }) => (group === null ? name : [])));
  const standbys = cold
    .filter(({ row }) => alone.has(row.tenant))
    // The keep-alives of one sweep have the same SCN. Among such tenants, the newest goes first.
    .sort(({ record: one }, { record: other }) => other.end.scn - one.end.scn || other.id - one.id);
  const paged = new Set(standbys.map(({ row }) => row.tenant));
  const warm = warmUnits(candidates.filter(({ name }) => !paged.has(name)));
  return [...warm, ...(authority === 'command' ? pagesBySource(standbys) : shortPages(standbys))];
}

/** As `planSiteChange`, but the warm tenants do not wait until the cold standbys have been read. */
export function planWarmFirst(
  candidates: readonly Candidate[],
  isCold: (name: string) => boolean,
  readCold: () => Promise<readonly ColdStandby[]>,
  authority: AuthorityKind,
): Unit[] {
  const { warm = [], cold } = Object.groupBy(candidates, ({ name, group }) =>
    group === null && isCold(name) ? 'cold' : 'warm',
  );
  if (cold === undefined) return warmUnits(warm);
  const plan = async (): Promise<Unit[]> => planSiteChange(cold, await readCold(), authority);
  return [...warmUnits(warm), { kind: 'remainder', members: cold.map(({ name }) => name), plan }];
}

/** A group takes the place of its member with the latest write. */
function warmUnits(candidates: readonly Candidate[]): Unit[] {
  const sorted = candidates.toSorted((one, other) => other.lastWrite - one.lastWrite);
  return [...Map.groupBy(sorted, each => each.group ?? each)].map(([key, members]) =>
    typeof key === 'string'
      ? { kind: 'group', name: key, members: members.map(({ name }) => name) }
      : { kind: 'tenant', name: key.name },
  );
}

/** A command probes a primary site and lists an archive once, so standbys that share both form a page. */
function pagesBySource(standbys: readonly ColdStandby[]): Page[] {
  const bySource = Map.groupBy(standbys, ({ record }) => `${record.peer} ${record.archived?.location}`);
  return [...bySource.values()].map(alike => ({
    kind: 'page',
    standbys: alike,
    isShort: false,
    isLast: true,
  }));
}

/**
 * Splits the cold standbys of an automatic failover into short pages. The revocation of the other site's
 * lease is checked again for each page's transaction, and tenants that clients are waiting for can be
 * promoted between two pages.
 */
function shortPages(standbys: readonly ColdStandby[]): Page[] {
  return pagesOf(standbys).map((page, index, { length }) => ({
    kind: 'page',
    standbys: page,
    isShort: true,
    isLast: index === length - 1,
  }));
}
