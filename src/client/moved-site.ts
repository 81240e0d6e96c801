/** Decides whether a watcher may believe what one site says about the addresses of another. */
import { isNewerSite } from '../api/proxy/route-core.ts';
import type { SiteRecord } from '../api/proxy/route-types.ts';
import { isSignedBy } from '../platform/signed-urls.ts';

/** Returns a record relayed by another site, if it proves that the `known` site has new config servers. */
export function movedSite(known: SiteRecord | null, heard: SiteRecord): SiteRecord | null {
  const { id, revision, signed } = heard;
  if (known?.signed === undefined || signed === undefined || id !== known.id) return null;
  const { key, urls } = known.signed;
  // Peer addresses are not signed, because the pin authenticates whatever listens there.
  const isUnknown = ({ peerAddress }: SiteRecord['servers'][number]): boolean =>
    known.pin !== undefined && !known.servers.some(each => each.peerAddress === peerAddress);
  if (!isNewerSite(heard, known)) return null;
  const servers = [...known.servers, ...heard.servers.filter(isUnknown)];
  const isNew = servers.length > known.servers.length || signed.urls.some(url => !urls.includes(url));
  return isNew && isSignedBy(key, revision, signed)
    ? { ...known, revision, servers, configServers: signed.urls, signed: { ...signed, key } }
    : null;
}
