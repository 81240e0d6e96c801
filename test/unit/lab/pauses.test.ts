import { expect, test } from 'vitest';
import { measurePauses } from '../../../src/lab/bench/pauses/driver.ts';

/** One tenant, whose only event runs `fault` on its rows. */
async function run(fault: (rows: number[]) => unknown, losesLastCommits?: true, failures = 0) {
  const rows: number[] = [];
  const steps: string[] = [];
  const step = (name: string) => async () => void steps.push(name);
  const query = async (sql: string) => {
    if (failures-- > 0) throw new Error('refused');
    if (sql.startsWith('INSERT')) rows.push(Number(/\d+/.exec(sql)?.[0]));
    return rows;
  };
  const layout = {
    busy: ['shop'],
    events: { 'kill-all': { prepare: step('prepare'), run: async () => fault(rows), losesLastCommits } },
    start: step('start'),
    recover: step('recover'),
    open: () => ({ query, end: async () => {} }),
    [Symbol.asyncDispose]: step('end'),
  };
  const context = { note: () => {}, rounds: 1, small: true };
  return { steps, figures: await measurePauses(context, layout, ['kill-all']).catch(error => error) };
}

test.concurrent('an event begins on a recovered layout, and loses nothing', async () => {
  const { steps, figures } = await run(() => {});
  expect(steps).toEqual(['start', 'recover', 'prepare', 'recover', 'end']);
  expect(figures).toMatchObject({ lostCommits: 0, killAllErrors: 0 });
});

test.concurrent('a write that fails outside an event is counted', async () => {
  const { figures } = await run(() => {}, undefined, 1);
  expect(figures).toMatchObject({ errorsBetweenEvents: 1, killAllErrors: 0 });
});

test.concurrent('a missing commit is counted', async () => {
  expect((await run(rows => rows.pop())).figures).toMatchObject({ lostCommits: 1 });
});

test.concurrent('an asynchronous failover may lose the last commits, and no earlier one', async () => {
  const { figures } = await run(rows => [rows.pop(), rows.shift()], true);
  expect(figures).toMatchObject({ killAllLastCommitsLost: 1, lostCommits: 1 });
});

test.concurrent('the layout ends after a failed event', async () => {
  const { steps, figures } = await run(() => Promise.reject(new Error('refused')));
  expect(figures).toMatchObject({ message: 'refused' });
  expect(steps.at(-1)).toBe('end');
});
