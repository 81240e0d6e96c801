/**
 * Finds the sealed end of the log that a standby follows, from its source over the network or from the
 * archive chain. Also probes the source before a switchover or failover.
 *
 * Must never accept a seal from an epoch other than that of this standby's log (D7, W2), or a seal that was
 * cancelled here.
 */
import { isObError, ObError } from '../../base/errors.ts';
import { tellsMore } from '../../base/silence.ts';
import type { SiteDescription } from '../protocol/control-ops.ts';
import { roleProbesMax } from '../limits.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { isDropped, type RoleRow, type SealRecord, type SiteAddress } from '../row.ts';
import { searchLeader } from '../protocol/site-request.ts';

export interface FoundSource {
  readonly address: string;
  readonly description: SiteDescription;
}

/** The site that was found, or the failure if there was an address to try. */
export interface Search {
  readonly found: FoundSource | null;
  readonly failure: ObError | null;
}

/** Requests a description from each address of the restore source. Any response proves the site reachable. */
export function* describeSource(
  context: RoleContext,
): Procedure<Search & { readonly addresses: readonly string[] }> {
  const addresses = (yield* call('peers', 'sourceAddresses')).slice(0, roleProbesMax);
  let failure: ObError | null = null;
  for (const address of addresses) {
    try {
      const description = yield* describePeer(context, address);
      return { found: { address, description }, addresses, failure: null };
    } catch (error) {
      if (!(error instanceof ObError) || error.code === 'OBS_ROLE_OTHER_TENANT') throw error;
      if (tellsMore(error, failure)) failure = error;
    }
  }
  return { found: null, addresses, failure };
}

export function* describeSite(context: RoleContext, address: string): Procedure<Search> {
  try {
    return { found: { address, description: yield* describePeer(context, address) }, failure: null };
  } catch (error) {
    if (isObError(error)) return { found: null, failure: error };
    throw error;
  }
}

/** As `describeSite`, but that site does not register this one as a standby. It may name another tenant. */
export function* probeSite(address: string): Procedure<Search> {
  try {
    const reply = yield* call('peers', 'probe', address);
    return {
      found: reply.kind === 'description' ? { address, description: reply.description } : null,
      failure: null,
    };
  } catch (error) {
    if (isObError(error)) return { found: null, failure: error };
    throw error;
  }
}

/** One site's description of itself; refuses another tenant. */
export function* describePeer(context: RoleContext, address: string): Procedure<SiteDescription> {
  const reply = yield* call('peers', 'control', address, { op: 'describe' });
  if (reply.kind !== 'description') throw unexpected(address, reply.kind, 'description');
  refuseOtherTenant(context, address, reply.description);
  return reply.description;
}

/**
 * Returns the primary that a site names if it responds, otherwise that site. A standby reports its primary's
 * epoch, which it did not open itself.
 */
export function* primaryToldBy(context: RoleContext, found: FoundSource): Procedure<FoundSource> {
  const { primary, epoch, site } = found.description;
  const address = primary?.address ?? null;
  if (primary === null || address === null || primary.epoch < epoch) return found;
  if (primary.site === site || primary.site === context.row().site) return found;
  try {
    const description = yield* describePeer(context, address);
    return description.site === primary.site && description.epoch >= epoch ? { address, description } : found;
  } catch (error) {
    if (isObError(error)) return found;
    throw error;
  }
}

export function refuseOtherTenant(
  context: RoleContext,
  address: string,
  { incarnation: theirs }: SiteDescription,
): void {
  const { incarnation: mine } = context.row();
  if (theirs !== mine) throw new ObError('OBS_ROLE_OTHER_TENANT', { address, theirs, mine });
}

/** The seal to open on, and the site that made it. Throws the refusal that fits what was found. */
export function* findSeal(
  context: RoleContext,
): Procedure<{ readonly seal: SealRecord; readonly peer: SiteAddress | null }> {
  const row = context.row();
  const { found, failure } = yield* searchLeader(context, describeSource);
  if (found !== null) {
    const { description, address } = found;
    if (description.sealed !== null && description.switchoverStatus === 'NORMAL') {
      refuseForeignSeal(row, description.sealed);
      return { seal: description.sealed, peer: { site: description.site, address } };
    }
    refuseUnsealed(description);
  }
  const archive = yield* call('archive', 'configured');
  if (archive !== null) {
    const seal = yield* call('archive', 'sealed');
    if (seal !== null) {
      refuseForeignSeal(row, seal);
      // The seal came from this site's own chain, whatever the other site calls that chain.
      return { seal: { ...seal, archiveName: archive }, peer: null };
    }
  }
  if (failure !== null && archive === null) throw failure;
  throw notSealed(row);
}

/** No first half will come for a tenant that was dropped. */
const notSealed = (row: RoleRow): ObError =>
  new ObError(isDropped(row) ? 'OBS_SITE_TENANT_DROPPED' : 'OBS_ROLE_SOURCE_NOT_SEALED', {
    tenant: row.tenant,
  });

/** Throws the refusal for an unsealed source, unless the seal may be in the archive. */
function refuseUnsealed(description: SiteDescription): void {
  if (description.role === 'PRIMARY' && description.switchoverStatus === 'NORMAL') {
    throw new ObError('OBS_ROLE_SOURCE_IS_PRIMARY', { site: description.site });
  }
  if (description.switchoverStatus !== 'NORMAL') {
    throw new ObError('OBS_ROLE_SOURCE_NOT_NORMAL', { status: description.switchoverStatus });
  }
}

function refuseForeignSeal(row: RoleRow, seal: SealRecord): void {
  if (row.cancelled.includes(seal.operationId)) {
    throw new ObError('OBS_ROLE_OPERATION_CANCELLED', { operation: seal.operationId, site: row.site });
  }
  if (seal.epoch < row.epoch) throw notSealed(row);
  if (seal.arbiter === 'network' && seal.target !== null && seal.target.site !== row.site) {
    throw new ObError('OBS_ROLE_NOT_GRANTED', { operation: seal.operationId, site: seal.target.site });
  }
  // The copy that promised has the switchover in its row, and does not search for the seal.
  if (seal.promisedIn !== undefined) {
    const nextStep = 'Another copy of the tenant at this site has asked for it. Resume or roll back there.';
    throw new ObError('OBS_ROLE_NOT_GRANTED', { operation: seal.operationId, site: row.site, nextStep });
  }
}

export const unexpected = (address: string, got: string, wanted: string): ObError =>
  new ObError('OBS_ROLE_ANSWER_UNEXPECTED', { address, got, wanted });
