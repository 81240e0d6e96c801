/** The CLI's entry point to the proxy. The proxy's modules are loaded only when it is started or checked. */
import type { ProxyAddresses } from './compose.ts';
import type { ProxyConfig } from './config.ts';

export { type ProxySite, proxyConfigText, readProxyConfig, sampleProxyConfig } from './config.ts';

/** Runs a proxy until it is signalled. Throws OBS_CONFIG_*, OBS_SERVER_CANNOT_LISTEN. */
export const runProxy = async (
  config: ProxyConfig,
  onReady: (addresses: ProxyAddresses) => void,
): Promise<void> => (await import('./compose.ts')).runProxy(config, onReady);

/** Throws OBS_CONFIG_*. */
export const checkProxyFiles = async (config: ProxyConfig): Promise<void> =>
  void (await import('./compose.ts')).loadProxyFiles(config);
