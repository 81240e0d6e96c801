/** Encrypts the secrets that a site sends to its proxies, with the proxy key that both have. */
import { openLinkKey, sealLinkKey } from './link-keys.ts';

const context = 'proxy fleet';

export const sealForFleet = (proxyKey: string, text: string): string => sealLinkKey(proxyKey, context, text);

/** Null if another key sealed it. */
export const openFromFleet = (proxyKey: string, sealed: string): string | null =>
  openLinkKey(proxyKey, context, sealed);
