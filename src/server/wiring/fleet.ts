/** Gives the fleet service its keys, and its way to reach another cluster's API. */
import { FleetService, type FleetServiceOptions } from '../../ops/fleet/fleet-service.ts';
import { openFromFleet, sealForFleet } from '../security/fleet-keys.ts';

export const createFleetService = (
  options: Omit<FleetServiceOptions, 'seal' | 'open' | 'findCluster'>,
): FleetService =>
  new FleetService({
    ...options,
    seal: text => sealForFleet(options.proxyKey, text),
    open: sealed => openFromFleet(options.proxyKey, sealed),
    async findCluster(url, adminToken) {
      const { connectApi } = await import('../../client/http-request.ts');
      const { describeSite } = await import('../../client/site-description.ts');
      const { id, clusterName, urls } = await describeSite(url, adminToken);
      return {
        id,
        name: clusterName,
        async access() {
          const api = connectApi({ url, token: adminToken });
          const name = `proxy-${Buffer.from(options.random.bytes(4)).toString('hex')}`;
          const { key } = await api.call('proxy-key', {});
          const { token } = await api.call('token-create', { name, scope: 'read' });
          return { id, urls, token, key };
        },
      };
    },
  });
