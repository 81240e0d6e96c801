/**
 * Known bugs of role managers, put back one at a time at the border of the core. The tests prove that each is
 * caught.
 */
import { lsn } from '../../../src/base/scalars.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import { type Mutant, notLeader } from './world.ts';

const ok = (value: unknown): { readonly outcome: { readonly kind: 'ok'; readonly value: unknown } } => ({
  outcome: { kind: 'ok', value },
});

/** A compare-and-set that answers before it is durable: a crash takes it back. */
const undurable =
  (which: (next: RoleRow) => boolean): Mutant =>
  (site, effect) => {
    if (effect.kind !== 'store.compareAndSet') return undefined;
    const [expected, next] = effect.parameters;
    if (site.row.revision !== expected.revision || !which(next)) return undefined;
    site.undurable = site.row;
    site.row = next;
    return ok({ stored: true, row: next });
  };

export const mutants: Readonly<Record<string, Mutant>> = {
  'the claim of an epoch is skipped': (_, effect) =>
    effect.kind === 'archive.claim' ? ok({ kind: 'claimed' }) : undefined,

  'a claim overwrites another one of the same epoch': (_, effect, world) => {
    if (effect.kind !== 'archive.claim') return undefined;
    world.chain.claims.push(effect.parameters[0]);
    return ok({ kind: 'claimed' });
  },

  'the engine opens before the decision is durable': undurable(
    next => next.switchoverStatus === 'SWITCHING TO PRIMARY' && next.step === 'O6',
  ),

  'a rollback does not wait for the target to cancel': (_, effect) =>
    effect.kind === 'peers.control' && effect.parameters[1].op === 'cancel'
      ? ok({ kind: 'cancelled' })
      : undefined,

  'a cancellation is not durable before it is answered': undurable(
    next => next.operation === null && next.cancelled.length > 0 && next.role === 'STANDBY',
  ),

  'the seal is taken before the log has left APPEND': (site, effect) => {
    if (site.row.step !== 'S4' && site.row.step !== 'S3') return undefined;
    if (effect.kind === 'local.drainWrites' || effect.kind === 'local.changeMode') return ok(undefined);
    if (effect.kind === 'local.observe' && site.row.step === 'S4') {
      return ok({ ...site.observe(), accessMode: 'RAW_WRITE' });
    }
    return undefined;
  },

  'the standby opens one entry before the seal': (site, effect) => {
    const { step, operation } = site.row;
    // The end of the log is looked at again before the decision, and before the opening.
    const isLooking = step === 'O3' || step === 'O4' || step === 'O6';
    if (!isLooking || operation === null || operation.seal === null) return undefined;
    if (effect.kind === 'local.caughtUpTo') return ok(undefined);
    if (effect.kind !== 'local.observe') return undefined;
    const { position } = operation.seal;
    return ok({ ...site.observe(), end: position, appliedLsn: lsn(position.lsn) });
  },

  'a fenced primary goes on': (_, effect) =>
    effect.kind === 'local.refuseWrites' || effect.kind === 'local.demote' ? ok(undefined) : undefined,

  'a restarted primary asks nobody': (site, effect) => {
    if (effect.kind === 'peers.followers') return ok([]);
    if (effect.kind === 'archive.configured' && site.row.role === 'PRIMARY' && site.row.operation === null) {
      return ok(null);
    }
    return undefined;
  },

  'the notice of a failover ends at the site that was followed': (_, effect) =>
    effect.kind === 'peers.control' &&
    effect.parameters[1].op === 'fence-notice' &&
    effect.parameters[1].passed.length > 0
      ? ok({ kind: 'noted' })
      : undefined,

  'a seal is granted to whoever asks': (site, effect, world) => {
    if (effect.kind !== 'peers.control' || effect.parameters[1].op !== 'grant') return undefined;
    const sealed = world.at(effect.parameters[0])?.row.sealed ?? null;
    if (sealed === null) return undefined;
    return ok({ kind: 'sealed', seal: { ...sealed, target: { site: site.name, address: site.address } } });
  },

  'the role entry of an opening is left out': (site, effect) =>
    effect.kind === 'local.appendRoleEntry' && effect.parameters[0].event !== 'sealed'
      ? ok(site.end)
      : undefined,

  'an empty mount point is taken for an unused archive': (site, effect) =>
    effect.kind === 'archives.list' && site.archiveName !== null
      ? ok([{ name: site.archiveName, isConfigured: true, isExpected: false }])
      : undefined,

  'a forced failover forgets the archive that it did not fence': (site, effect) => {
    if (effect.kind !== 'store.compareAndSet') return undefined;
    const [expected, next] = effect.parameters;
    if (site.row.revision !== expected.revision || (next.unfencedArchive ?? null) === null) return undefined;
    site.row = { ...next, unfencedArchive: null };
    return ok({ stored: true, row: site.row });
  },

  'a failover reads only the archive that it is configured with': (site, effect) =>
    effect.kind === 'archives.list' && site.archiveName === null ? ok([]) : undefined,

  'a failover ignores the seal at the end of its log': (_, effect) =>
    effect.kind === 'local.finalSeal' ? ok(null) : undefined,

  'a fence names the standby that reported the epoch': (site, effect) => {
    if (effect.kind !== 'store.compareAndSet') return undefined;
    const [expected, next] = effect.parameters;
    if (site.row.revision !== expected.revision || next.fenced === null) return undefined;
    site.row = { ...next, fenced: { ...next.fenced, by: { ...next.fenced.by, site: 'C' } } };
    return ok({ stored: true, row: site.row });
  },

  'a role change does not wait for an election': (site, effect, world) =>
    effect.kind === 'peers.control' && site.row.step === 'T1' && (world.elections.get('A') ?? 0) > 0
      ? { outcome: { kind: 'failed', error: notLeader() } }
      : undefined,

  'what a failover lost is counted one short': (site, effect) => {
    if (effect.kind !== 'local.countSuffix') return undefined;
    const suffix = site.countSuffix(effect.parameters[0]);
    return ok({ ...suffix, transactions: Math.max(0, suffix.transactions - 1) });
  },
};
