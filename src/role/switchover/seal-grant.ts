/**
 * Obtains the permission that a standby needs to be promoted at a seal, from the site that sealed the log or
 * from the archive's manifest chain.
 *
 * Must never trust a grant obtained before this site restarted, or promote when a reachable sealed site
 * refuses (W1).
 */
import { isObError, ObError } from '../../base/errors.ts';
import { isLeaderless, isSilence } from '../../base/silence.ts';
import type { ControlReply } from '../protocol/control-ops.ts';
import { onBehalfOf } from '../group/membership.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { RoleRow, SealRecord, SiteAddress } from '../row.ts';
import { unexpected } from './seal-search.ts';
import { askLeader } from '../protocol/site-request.ts';

/**
 * True if this site's archive chain decides who opens on the seal, because it holds the seal or a claim on
 * it. The name is not enough: it may denote a directory on this machine, or a bucket at another endpoint.
 */
export function* isJudge(seal: SealRecord, archive: string | null): Procedure<boolean> {
  if (archive === null || seal.arbiter === 'network' || seal.archiveName !== archive) return false;
  if ((yield* call('archive', 'sealed'))?.operationId === seal.operationId) return true;
  return (yield* call('archive', 'head')).operationId === seal.operationId;
}

/**
 * If the archive decides, the sealed site need not be reachable. If it is, it may know of a standby that was
 * promoted without that archive, and its refusal is thrown. As in a failover, this waits for an election
 * there.
 */
export function* hearObjection(
  context: RoleContext,
  { operationId }: SealRecord,
  peer: SiteAddress | null,
): Procedure<void> {
  if (peer === null || peer.address === null) return;
  try {
    yield* askLeader(context, peer.address, { op: 'confirm', operationId });
  } catch (error) {
    if (!isObError(error) || !(isSilence(error) || isLeaderless(error))) throw error;
  }
}

/**
 * Resolves with a line for the journal. Throws the sealed site's refusal, OBS_ROLE_NO_SOURCE or
 * OBS_ROLE_GRANT_UNCONFIRMED.
 */
export function* obtainGrant(
  context: RoleContext,
  row: RoleRow,
  seal: SealRecord,
  peer: SiteAddress | null,
): Procedure<string> {
  const isGranted = seal.arbiter === 'network' && seal.target?.site === row.site;
  // A restarted site may have been presumed dead, so it checks that its grant is still valid.
  if (isGranted && !context.owesRestartCheck()) return `granted by ${seal.site}`;
  const address = peer?.address ?? null;
  if (address === null) throw new ObError('OBS_ROLE_NO_SOURCE', { tenant: row.tenant });
  const target = { site: row.site, address: context.settings.address };
  let reply: ControlReply;
  try {
    reply = yield* askLeader(context, address, {
      op: 'grant',
      operationId: seal.operationId,
      target,
      ...onBehalfOf(row),
    });
  } catch (error) {
    if (!isObError(error) || !isSilence(error)) throw error;
    throw new ObError('OBS_ROLE_GRANT_UNCONFIRMED', { site: seal.site, why: error.message }, error);
  }
  if (reply.kind !== 'sealed') throw unexpected(address, reply.kind, 'sealed');
  if (reply.seal.operationId !== seal.operationId || reply.seal.target?.site !== row.site) {
    throw new ObError('OBS_ROLE_NOT_GRANTED', { operation: seal.operationId, site: reply.seal.target?.site });
  }
  return `granted by ${seal.site}`;
}
