import { closeSync, openSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { cgroupMemory, ResourceGauge } from '../../../src/platform/resource-gauge.ts';
import { takeDescriptors } from '../../support/descriptors.ts';

test.for([
  ['no limit', '0::/a', { 'a/memory.max': 'max\n' }, undefined],
  [
    'a container',
    '0::/',
    { 'memory.max': '500\n', 'memory.stat': 'anon 100\nfile 390\n' },
    { used: 100, limit: 500 },
  ],
  [
    'a unit in a slice that is fuller',
    '0::/a/b',
    {
      'a/b/memory.max': '300',
      'a/b/memory.stat': 'anon 100',
      'a/memory.high': '500',
      'a/memory.stat': 'anon 400',
    },
    { used: 400, limit: 500 },
  ],
  [
    'a container of version 1, which sees only its own group',
    '4:memory:/docker/x\n0::/',
    { 'memory/memory.limit_in_bytes': '500', 'memory/memory.stat': 'rss 1\ntotal_rss 100' },
    { used: 100, limit: 500 },
  ],
])('the memory of a cgroup: %s', ([, membership, files, usage]) => {
  const read = (path: string): string =>
    path === '/proc/self/cgroup' ? membership : (files[path.replace('/sys/fs/cgroup/', '')] ?? '');
  expect(cgroupMemory(read, 1_000)).toEqual(usage);
});

test('a lowered limit is seen without a free descriptor, and the spares make room', () => {
  const gauge = new ResourceGauge();
  onTestFinished(() => gauge.close());
  gauge.holdSpares();
  onTestFinished(takeDescriptors());
  expect(gauge.descriptors()).toEqual({ used: 512, limit: 512 });
  gauge.releaseSpares();
  closeSync(openSync('/dev/null', 'r'));
  expect(gauge.descriptors().used).toBeLessThan(512);
});
