/** Serves the calls about automatic failover that the servers of a site make to each other. */
import { replicaCalls } from '../../replica/calls.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { opsCalls } from '../calls.ts';
import type { FailoverControl } from './failover-control.ts';

/** `control` throws unless this server leads the root service. */
export function serveFailoverCalls(calls: NodeCalls, host: TenantHost, control: () => FailoverControl): void {
  replicaCalls.serve(calls, {
    'failover.lease': async () => ({ grant: await control().grantToServer() }),
    'failover.waive': ({ waivers }) => control().waive(waivers),
    'failover.confirm': async revocation => ({ isConfirmed: await control().confirms(revocation) }),
    'failover.kept': promises => control().areKept(promises),
    'failover.revoke': async request => ({ lease: await control().revoke(request) }),
    'failover.sightings': ({ site }) => host.sightings.report(site),
  });
  opsCalls.serve(calls, {
    'failover.peer': ({ user, request }) => control().servePeer(user, request),
    'failover.enforce': ({ reset }) => {
      if (reset) host.siteLease.reset();
      // Until 0.10: without this, a root service of 0.8.0 refuses `--manual` and `--observer archive`.
      return { isThisRelease: true };
    },
  });
}
