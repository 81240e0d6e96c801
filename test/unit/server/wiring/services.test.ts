import { expect, test } from 'vitest';
import { Services } from '../../../../src/server/wiring/services.ts';

test('services lead in their order, and those that lead step down if a later one cannot', async () => {
  const events = [];
  const leader = name => ({
    async lead() {
      events.push(`${name} leads`);
      return async () => void events.push(`${name} steps down`);
    },
  });
  const failing = { lead: () => Promise.reject(new Error('no lease')) };
  await expect(new Services([leader('a'), {}, leader('b'), failing, leader('c')]).lead({})).rejects.toThrow(
    'no lease',
  );
  expect(events).toEqual(['a leads', 'b leads', 'a steps down', 'b steps down']);
});

test('a service that is slow to stop does not keep a later one running', async () => {
  const later = Promise.withResolvers();
  const services = new Services([{ stop: () => later.promise }, { stop: () => later.resolve() }]);
  await expect(services.stop()).resolves.toBeUndefined();
});
