/** Finds the site that a standby follows over the network, and the archive that it reads. Pure. */
import type { SiteInfo } from '../site/site-types.ts';
import type { TenantInfo } from '../tenant-types.ts';

type Source = Pick<NonNullable<TenantInfo['standby']>, 'source' | 'sourceSite'>;

/** The peer addresses of the source, separated by `;`. Undefined if the standby reads only an archive. */
export const sourceAddresses = ({ source }: Source): string | undefined =>
  /^SERVICE="?([^\s"]+)/.exec(source ?? '')?.[1];

/** The source's archive without its options. Undefined if the source names none. */
export const sourceArchive = ({ source }: Source): string | undefined =>
  /(?:^| )LOCATION=("[^"?]+|[^\s?]+)/.exec(source ?? '')?.[1]?.replace(/^"/, '');

/**
 * The id of the source's site. A server learns it at a login, so a warm standby lacks it if its server has
 * restarted while that site was down. The pairing, which is stored, then identifies the site by an address.
 */
export function sourceSiteOf(
  standby: Source,
  pairings: readonly { readonly id?: string | undefined; readonly from: string | null }[] = [],
): string | undefined {
  if (standby.sourceSite !== undefined) return standby.sourceSite;
  const addresses = sourceAddresses(standby)?.split(';') ?? [];
  return pairings.find(({ from }) => from?.split(';').some(address => addresses.includes(address)))?.id;
}

/**
 * Whether a tenant's status says anything about the other site. A cold one shows the last contact that the
 * root service has recorded, so without a root service even a sound site looks silent.
 */
export const observesPeer = ({ cold }: TenantInfo, site: SiteInfo | null): boolean =>
  cold !== true || site !== null;

/** Whether it is a standby at a site that only reads, and so cannot take over. */
export const isReaderCopy = ({ standby }: TenantInfo): boolean =>
  standby?.source?.includes(' USER=reader:') === true;
