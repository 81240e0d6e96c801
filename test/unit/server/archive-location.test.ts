/** An archive that a command opens without a server. */
import { expect, test } from 'vitest';
import { ArchiveLocation } from '../../../src/server/archive-location.ts';

test('it keeps the process alive until it is closed, so that an export can wait for log', async () => {
  const timers = () => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length;
  const location = await ArchiveLocation.open(`file://${import.meta.dirname}`);
  const whileOpen = timers();
  const closing = location[Symbol.asyncDispose]();
  expect(timers()).toBe(whileOpen - 1);
  await closing;
});
