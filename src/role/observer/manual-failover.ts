/**
 * An operator's failover at a site with automatic failover. It revokes the lease of the primary's site, as an
 * automatic one does. Unless the primary guard is overridden, must never pass F2 while that lease may be held
 * (X1).
 */
import { isObError, ObError } from '../../base/errors.ts';
import { revocationPollMs, revocationSlackMs } from '../limits.ts';
import { skips } from '../failover/overrides.ts';
import { primarySiteOf, stillAlive } from '../failover/primary-watch.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { RoleOperation, RoleRow } from '../row.ts';
import { judgeLife } from '../failover/signs-of-life.ts';
import { roleSteps } from '../steps.ts';
import { byKeptPromise } from './kept-promise.ts';
import type { PeerLease } from './protocol.ts';

const notRevoked = ({ tenant }: RoleRow, why: string): ObError =>
  new ObError('OBS_FAILOVER_LEASE_HELD', { tenant, why });

const waitText = ({ leftMs }: PeerLease): string =>
  `the failover waits about ${Math.max(1, Math.ceil(leftMs / 1_000))} s for the lease of the primary's site to end`;

/**
 * F1: returns a note on the wait at F2, if there will be one, or null if no lease binds the primary. Throws
 * OBS_FAILOVER_LEASE_HELD.
 */
export function* checkRevocable(context: RoleContext): Procedure<readonly string[] | null> {
  if (context.settings.isEnrolled !== true) return null;
  const lease = yield* call('lease', 'revoke', { site: primarySiteOf(context.row()), planOnly: true });
  if (lease === null) return null;
  if (lease.obstacle !== null) throw notRevoked(context.row(), lease.obstacle);
  return lease.hasEnded === true ? [] : [waitText(lease)];
}

/** F2, after the wait: certifies the failover if the primary has kept its promise. */
export function* certifiedByPromise(operation: RoleOperation): Procedure<RoleOperation> {
  const { promise, protection } = operation;
  if (promise === undefined || protection === undefined) return operation;
  const [isKept] = yield* call('lease', 'areKept', [promise]);
  return isKept === true ? { ...operation, protection: byKeptPromise(protection) } : operation;
}

/**
 * F2: returns null once the failover may proceed, or the error with which it must be abandoned. The row
 * records the failover by now, so a revocation that stands lasts until the old primary is fenced.
 */
export function* awaitRevocation(context: RoleContext, operation: RoleOperation): Procedure<ObError | null> {
  if (context.settings.isEnrolled !== true) return null;
  const row = context.row();
  const { peer, beganWithoutSource } = operation;
  const mustWait = peer !== null && beganWithoutSource === true && !skips(operation, 'primary');
  const request = { site: mustWait ? primarySiteOf(row) : null, planOnly: false };
  let lease = yield* call('lease', 'revoke', request);
  if (lease === null) return null;
  const { title } = roleSteps.F2;
  context.progress({ step: 'F2', title, site: row.site, state: 'running', detail: waitText(lease), ms: 0 });
  const { since } = yield* call('life', 'begin', request.site);
  // A new leader of the sys tenant counts the threshold again.
  const deadline = since + lease.leftMs + lease.thresholdMs + revocationSlackMs;
  while (lease !== null) {
    const evidence = yield* call('life', 'evidence', request.site);
    const verdict = judgeLife(evidence, since);
    if (verdict.kind === 'alive') return stillAlive(row, peer?.address ?? 'its site', verdict.channels);
    if (evidence.at > deadline) return notRevoked(row, lease.obstacle ?? 'it has not run out');
    yield* call('timer', 'sleep', revocationPollMs);
    try {
      lease = yield* call('lease', 'revoke', request);
    } catch (error) {
      if (!isObError(error) || error.code === 'OBS_ROLE_STOPPED') throw error;
    }
  }
  return null;
}
