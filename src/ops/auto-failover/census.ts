/**
 * Accounts for every primary of the two sites. A failover's plan knows only the standbys' role rows, so it
 * lacks the tenants without a standby, and takes a standby that has stopped for a sound one. Pure.
 */
import {
  type AutoFailoverInfo,
  promotedCount,
  stayingCount,
  type Takeover,
} from '../../api/site/auto-failover-types.ts';
import { defeatsFailover, type UnreadyTenant } from '../../api/status/readiness.ts';
import { matchesGlob } from '../../api/tenant-batch.ts';
import type { FailoverPlan } from '../../role/observer/eligibility.ts';
import { originOf, protectionOf, strengthOf } from '../../role/protection/record.ts';
import { decidedOrder, holdsWrites, isDropped, type RoleRow } from '../../role/row.ts';
import type { Compared } from '../site/reconcile/uncopied.ts';
import type { Pairing } from '../site/site-store.ts';
import { namesMax } from './limits.ts';

export interface Census {
  /** The number of primaries here. */
  readonly primaries: number;
  /** Those of them that had no copy at the other site at the last comparison. */
  readonly ownUncopied: readonly string[];
  /** The other site's primaries that have no standby here. A fenced or unfinished copy is none. */
  readonly theirUncopied: readonly string[];
  /** The further copies here, such as a delayed one, of tenants for which another copy counts. */
  readonly spares: readonly string[];
  /** The obstacles of the copies here. */
  readonly unready: readonly UnreadyTenant[];
  /** The archives to which the primaries here cannot write. */
  readonly unwritable: ReadonlySet<string>;
}

export const emptyCensus: Census = {
  primaries: 0,
  ownUncopied: [],
  theirUncopied: [],
  spares: [],
  unready: [],
  unwritable: new Set(),
};

const incarnationsOf = (rows: readonly RoleRow[]): Set<string> =>
  new Set(rows.map(({ incarnation }) => incarnation));

/** The rows are newer than the comparison, so they decide where the two differ. */
export function censusOf(
  rows: readonly RoleRow[],
  { promote, stay }: FailoverPlan,
  compared: Compared | undefined,
): Census {
  const { own = [], theirs = [], theirCopied = [] } = compared?.uncopied ?? {};
  const here = incarnationsOf(rows);
  const taken = incarnationsOf([
    ...rows.filter(row => holdsWrites(row) || decidedOrder(row) !== undefined),
    ...promote.map(({ row }) => row),
  ]);
  const counted = taken.union(incarnationsOf([...stay.map(({ row }) => row), ...rows.filter(isDropped)]));
  const spares = [...Map.groupBy(stay, ({ row }) => row.incarnation)].flatMap(([incarnation, copies]) =>
    taken.has(incarnation) ? copies : copies.slice(1),
  );
  // A tenant whose copy has gone since the comparison was probably dropped.
  const others = [...theirs, ...theirCopied.filter(({ incarnation }) => here.has(incarnation))];
  return {
    primaries: rows.filter(row => holdsWrites(row) && !isDropped(row)).length,
    ownUncopied: own.flatMap(({ name, incarnation }) => (here.has(incarnation) ? name : [])),
    theirUncopied: others.flatMap(({ name, incarnation }) => (counted.has(incarnation) ? [] : name)),
    spares: spares.map(({ row }) => row.tenant),
    unready: compared?.unready.filter(({ remote }) => remote === undefined) ?? [],
    unwritable: compared?.unwritable ?? emptyCensus.unwritable,
  };
}

/** The number of primaries here whose commits the pairing's policy makes wait, now or soon. */
export function coveredCount(rows: readonly RoleRow[], pairing: Pairing | undefined): number {
  if (pairing?.protection === undefined || strengthOf(pairing.protection) === 0) return 0;
  return rows.filter(
    row =>
      holdsWrites(row) &&
      !isDropped(row) &&
      matchesGlob(pairing.pattern, row.tenant) &&
      originOf(protectionOf(row)) === 'policy',
  ).length;
}

export const promisedBy = (takeovers: readonly (Takeover | null)[]): number =>
  takeovers.reduce((sum, each) => sum + (each?.synchronous ?? 0) + (each?.bounded ?? 0), 0);

/** Whether a policy that covers this many primaries has yet to reach a standby that exists. */
export const awaitsPolicy = (takeover: Takeover | null, covered: number): boolean =>
  takeover !== null &&
  promisedBy([takeover]) < Math.min(covered, promotedCount(takeover) + stayingCount(takeover));

function withoutSpares({ stay }: FailoverPlan, { spares }: Census): FailoverPlan['stay'] {
  const names = new Set(spares);
  return stay.filter(({ row }) => !names.has(row.tenant));
}

/** What would come of the plan for each tenant. A standby whose promotion would fail stays. */
export function expectedOf(plan: FailoverPlan, census: Census, usesArchive: boolean): FailoverPlan {
  const unready = census.unready.filter(each => defeatsFailover(each, usesArchive));
  const problems = new Map(unready.map(({ tenant, kind }) => [tenant, kind]));
  const failing = plan.promote.flatMap(({ row }) => {
    const kind = problems.get(row.tenant);
    if (kind === undefined) return [];
    const state = kind === 'closed' ? 'is not open' : 'has stopped applying log';
    return { row, why: `its standby ${kind === 'refused' ? 'cannot use the archive' : state}` };
  });
  const promote = plan.promote.filter(({ row }) => !problems.has(row.tenant));
  return { ...plan, promote, stay: [...withoutSpares(plan, census), ...failing] };
}

export const stayingOf = ({ stay }: FailoverPlan): Takeover['staying'] =>
  [...Map.groupBy(stay, ({ why }) => why)].map(([why, group]) => ({
    why,
    count: group.length,
    tenants: group.slice(0, namesMax).map(({ row }) => row.tenant),
  }));

const noStandbyAt = (site: string): string => `it has no standby at ${site}`;

function withUncopied(
  takeover: Takeover | null,
  { from, to }: Pick<Takeover, 'from' | 'to'>,
  count: number,
  names: readonly string[],
): Takeover[] {
  if (count <= 0) return takeover === null ? [] : [takeover];
  const none = { from, to, synchronous: 0, bounded: 0, unbounded: 0, staying: [], obstacles: [] };
  // More names than tenants means that some have got their standby since, and it is not known which.
  const tenants = names.length > count ? [] : names.slice(0, namesMax);
  const known = takeover ?? none;
  return [{ ...known, staying: [...known.staying, { why: noStandbyAt(to), count, tenants }] }];
}

/**
 * Adds the primaries without a standby to the reports of both directions. `outgoing` is undefined if the
 * other site gave no report. Without any standby there is no takeover to describe.
 */
export function withAllPrimaries(
  {
    incoming,
    outgoing,
  }: { readonly incoming: Takeover | null; readonly outgoing: Takeover | null | undefined },
  { own, other }: { readonly own: string; readonly other: string },
  { primaries, ownUncopied, theirUncopied }: Census,
): Takeover[] {
  if (incoming === null && !outgoing) return [];
  const reported = outgoing ? promotedCount(outgoing) + stayingCount(outgoing) : 0;
  return [
    ...withUncopied(incoming, { from: other, to: own }, theirUncopied.length, theirUncopied),
    ...(outgoing === undefined
      ? []
      : withUncopied(outgoing, { from: own, to: other }, primaries - reported, ownUncopied)),
  ];
}

/** The tenants whose primary is at the other site, after its lease was revoked. */
export const leftBehindOf = (
  plan: FailoverPlan,
  census: Census,
): NonNullable<AutoFailoverInfo['leftBehind']> => [
  ...withoutSpares(plan, census).map(({ row, why }) => ({ tenant: row.tenant, why })),
  ...census.theirUncopied.map(tenant => ({ tenant, why: noStandbyAt('this site') })),
  ...plan.promote.map(({ row }) => ({ tenant: row.tenant, why: 'its promotion is still to come' })),
];
