import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { nodeId } from '../../../../src/base/scalars.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { ClusterComponents, type ClusterComponentsOptions } from '../../../../src/server/wiring/cluster.ts';
import type { SysStore } from '../../../../src/sys/sys-store.ts';
import type { TenantEngine } from '../../../../src/tenant/engine.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

test('a root service that does not begin leaves no session behind', async () => {
  const self = nodeId('self');
  const clock = new ManualClock();
  const control = new ClusterComponents({
    self,
    clusterId: 'c',
    calls: { onRequest: () => () => {} },
    replicas: { find: () => undefined, all: () => [], changes: () => () => [], onChange() {} },
    clock,
    logger: silentLogger,
    joinKey: null,
    sysIncarnation: 'sys',
    description: () => ({ nodeId: self, address: '10.0.0.1:2885', zone: 'z', region: 'r', version: '1' }),
    known: { servers: [], sysNodes: [], firstSysNodes: [self], arbitration: null },
    leaseMs: 1_200,
    onFatal: () => {},
  } as unknown as ClusterComponentsOptions);
  let open = 0;
  const engine = {
    openSession: () => {
      open += 1;
      return {
        execute: () => Promise.reject(new ObError('OBS_LOG_LEASE_LOST', { stream: 1 })),
        close: () => {
          open -= 1;
          return Promise.resolve();
        },
      };
    },
  } as unknown as TenantEngine;
  const store = { tenants: async () => [] } as unknown as SysStore;
  const lead = control.lead({ engine, store, epoch: 1 });
  await expect(lead).rejects.toMatchObject({ code: 'OBS_LOG_LEASE_LOST' });
  expect(open).toBe(0);
  expect(control.node.leadsRoot).toBe(false);
});
