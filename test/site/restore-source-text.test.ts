/**
 * What a standby is told to follow: what is wrong with its archive is said when it is told, and a delay
 * outlives the source.
 */
import { expect, test } from 'vitest';
import { nodeClock } from '../../src/platform/clock.ts';
import { storedSource } from '../../src/replica/leader/restore-source-text.ts';
import { processDefaults } from '../support/host-defaults.ts';

const host = { ...processDefaults(nodeClock), clock: nodeClock, variables: {}, dataDirectory: '/data' };

test.each([
  's3://bucket/p?access_id=A&secret_access_key=KEY',
  's3://ID:KEY@bucket/p',
  'file:///archive?password=KEY',
])('LOCATION=%s is refused, and not repeated with its key', async location => {
  await expect(storedSource(`LOCATION=${location}`, host, null)).rejects.toThrow(
    expect.objectContaining({
      code: 'OBS_ARCHIVE_URI_INVALID',
      message: expect.not.stringContaining('KEY') as unknown,
    }),
  );
});

test('a new source, or none, lets nothing go that the old one held back', async () => {
  const before = { service: null, location: 'file:///old', delayMs: 600_000 };
  const stored = (text: string) => storedSource(text, host, before);
  expect(await stored('LOCATION=file:///new')).toEqual({ ...before, location: 'file:///new' });
  expect(await stored('')).toEqual({ ...before, location: null });
  expect(await stored('LOCATION=file:///new DELAY=0s')).toMatchObject({ delayMs: 0 });
  expect(await storedSource('', host, null)).toBeNull();
});
