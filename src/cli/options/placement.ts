/** The placement options of the commands that create a tenant. */
import type { TenantPlacement } from '../../api/cluster/cluster-types.ts';
import type { ServerCommand } from '../command.ts';

export const withPlacement = (command: ServerCommand): ServerCommand =>
  command
    .option(
      '--locality <text>',
      'replica placement, e.g. F@zone1,F@zone2,R@zone3,C@zone4 (default: F in every zone, at most 3)',
    )
    .option('--primary-zone <text>', 'preferred leader zones, e.g. zone1;zone2,zone3');

export const placementOf = ({ locality, primaryZone, arbitration }: TenantPlacement): TenantPlacement => ({
  ...(arbitration === undefined ? {} : { arbitration }),
  ...(locality === undefined ? {} : { locality }),
  ...(primaryZone === undefined ? {} : { primaryZone }),
});
