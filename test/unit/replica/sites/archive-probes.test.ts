import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { ArchiveProbes } from '../../../../src/replica/sites/archive-probes.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

test('a read-only archive is reported until it takes a write, which is then tried once a minute', async () => {
  const clock = new ManualClock();
  const error = new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: 'file:///a', why: 'EROFS' });
  let isReadOnly = true;
  const probes = new ArchiveProbes({
    check: (_, access) => (access === 'write' && isReadOnly ? Promise.reject(error) : Promise.resolve()),
    clock,
    onFatal: expect.unreachable,
  });
  const after = async (ms: number) => {
    clock.advance(ms);
    await setImmediate();
    return probes.failureOf('file:///a?tenant=two');
  };
  probes.failureOf('file:///a?tenant=one');
  expect(await after(0)).toEqual({ access: 'write', error });
  expect(await after(10_000)).toEqual({ access: 'write', error });
  isReadOnly = false;
  expect(await after(10_000)).toBeNull();
  isReadOnly = true;
  for (let check = 1; check < 6; check++) expect(await after(10_000)).toBeNull();
  expect(await after(10_000)).toEqual({ access: 'write', error });
});
