/** Finds every copy of a tenant by following restore sources and downstream standbys from this site. */
import type { CopyIdentity, NotComparedReason } from '../../api/verify-types.ts';
import { isObError, type ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { parseBody } from '../../rpc/node-body.ts';
import { isSameSite, parseSiteAddress } from '../../standby/site-address.ts';
import { relaysMax, sitesMax } from './limits.ts';
import { type Neighbour, type Survey, survey } from './messages.ts';
import type { VerifySite } from './site.ts';

export interface Exclusion {
  readonly reason: NotComparedReason;
  readonly detail: string;
}

export interface ReachedCopy {
  readonly identity: CopyIdentity;
  readonly via: string[];
  readonly node: NodeId;
}

export interface Discovery {
  readonly reached: readonly ReachedCopy[];
  /** One entry for each site that takes no part. */
  readonly excluded: readonly (CopyIdentity & Exclusion)[];
}

const reasons: Readonly<Partial<Record<ObError['code'], NotComparedReason>>> = {
  OBS_VERIFY_BEHIND: 'behind',
  OBS_PEER_NOT_PRIVILEGED: 'not-privileged',
  OBS_PEER_ACCESS_DENIED: 'not-privileged',
  // How a site without `verify` rejects the request.
  OBS_NODE_UNREACHABLE: 'unreachable',
  OBS_NODE_TIMEOUT: 'unreachable',
  OBS_NODE_LOST: 'unreachable',
  OBS_PEER_UNREACHABLE: 'unreachable',
  OBS_PEER_TIMEOUT: 'unreachable',
  OBS_PEER_BROKE_OFF: 'unreachable',
  OBS_PEER_CLOSED: 'unreachable',
};

export function exclusionOf({ code, message }: ObError): Exclusion {
  return { reason: reasons[code] ?? 'failed', detail: `${code}: ${message}` };
}

interface Site {
  readonly survey: Survey;
  readonly via: string[];
}

export async function discover(local: Pick<VerifySite, 'request'>): Promise<Discovery> {
  const surveyAt = async (via: string[]): Promise<Survey> =>
    parseBody(survey, await local.request({ via, target: null }));
  const first = await surveyAt([]);
  const sites: Site[] = [{ survey: first, via: [] }];
  const missed: (Neighbour & Exclusion)[] = [];
  const isReached = (neighbour: Neighbour): boolean => sites.some(site => isSame(site.survey, neighbour));

  const visit = async (neighbour: Neighbour, via: string[]): Promise<Exclusion | null> => {
    if (neighbour.address === null) {
      return neighbour.site === null
        ? { reason: 'archive-only', detail: 'the standby reads its log only from an archive' }
        : { reason: 'unreachable', detail: 'it advertises no address' };
    }
    if (via.length > relaysMax || sites.length >= sitesMax)
      return { reason: 'failed', detail: `more than ${sitesMax} sites, or ${relaysMax} in a cascade` };
    try {
      const found = await surveyAt(via);
      // The logs of two epochs may have forked, and the same LSN would then name different data.
      if (found.epoch !== first.epoch)
        return { reason: 'other-epoch', detail: `it is at role epoch ${found.epoch}, not ${first.epoch}` };
      if (!sites.some(site => isSame(site.survey, found))) sites.push({ survey: found, via });
      if (neighbour.site === null || neighbour.site === found.site) return null;
      return { reason: 'unreachable', detail: 'another site now has its address' };
    } catch (error) {
      if (!isObError(error)) throw error;
      return exclusionOf(error);
    }
  };

  // Breadth first: `sites` grows during the loop.
  for (const { survey: from, via } of sites) {
    for (const neighbour of from.neighbours) {
      if (isReached(neighbour)) continue;
      const exclusion = await visit(neighbour, [...via, neighbour.id]);
      if (exclusion !== null && !missed.some(each => isSame(each, neighbour)))
        missed.push({ ...neighbour, ...exclusion });
    }
  }
  return {
    reached: sites.flatMap(copiesAt),
    // A site that one neighbour cannot reach may have been reached through another.
    excluded: missed
      .filter(neighbour => !isReached(neighbour))
      .map(({ site, name, tenant, address, reason, detail }) => ({
        site,
        siteName: name,
        tenant,
        role: null,
        node: null,
        server: address,
        isLeader: false,
        reason,
        detail,
      })),
  };
}

const copiesAt = ({ survey: { site, name, tenant, role, leader, replicas }, via }: Site): ReachedCopy[] =>
  replicas.map(({ node, server }) => ({
    identity: { site, siteName: name, tenant, role, node, server, isLeader: node === leader },
    via,
    node,
  }));

type SiteKey = Pick<Neighbour, 'site' | 'tenant' | 'address'>;

/** A restore source is known only by its address. */
function isSame(one: SiteKey, other: SiteKey): boolean {
  if (one.tenant !== other.tenant) return false;
  if (one.site !== null && other.site !== null) return one.site === other.site;
  return isSameSite(parseSiteAddress(one.address ?? '') ?? [], parseSiteAddress(other.address ?? '') ?? []);
}
