/** Waits for the states of two sites with automatic failover. A site is anything with `call`. */
import assert from 'node:assert/strict';
import { isAutoFailoverReady } from '../../../src/api/auto-failover-types.ts';
import { holdsWithin } from '../../../src/lab/wait.ts';

export const waitMs = 90_000;

export async function until(
  what: string,
  ask: () => Promise<unknown>,
  holds: (value) => boolean = () => true,
) {
  let last;
  const isMet = async () => {
    try {
      last = await ask();
      return holds(last);
    } catch (error) {
      last = error.message;
      return false;
    }
  };
  if (!(await holdsWithin(waitMs, isMet, 200)))
    assert.fail(`never came true: ${what}; last: ${JSON.stringify(last)}`);
  return last;
}

export const stateOf = async site => (await site.call('site-status', {})).autoFailover;

/** Sets the modes, which a failover resets, and waits until all these tenants would fail over. */
export async function protect(primary, modes: Record<string, object>): Promise<void> {
  for (const [name, order] of Object.entries(modes))
    await until(`the protection of ${name}`, () => primary.call('tenant-protection', { name, ...order }));
  await untilReady(primary, Object.keys(modes).length);
}

export const untilReady = (site, tenants: number) =>
  until(
    'a failover is possible',
    () => stateOf(site),
    state =>
      isAutoFailoverReady(state) && state.takeovers[0].synchronous + state.takeovers[0].bounded === tenants,
  );

export const decisionsAt = async site =>
  (await site.call('event-list', { module: 'ROLE', limit: 1000 })).filter(
    ({ event }) => event === 'AUTO_FAILOVER_DECIDED',
  );
