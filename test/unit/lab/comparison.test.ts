import { expect, test } from 'vitest';
import { figuresOf, measureComparison, tableOf } from '../../../src/lab/bench/interfaces/comparison.ts';

const context = { note: () => {}, rounds: 3, small: false };
const labels = { work: 'batch', through: 'mysql', variant: 'large' } as const;
const measure = (ours: object, peer?: object) =>
  measureComparison(context, { ...labels, operations: 1, ours, peer });
const giving = (...results: unknown[]) => ({ run: async () => results.shift() });

test('after a warm-up, the sides take turns going first', async () => {
  const turns: string[] = [];
  const side = (name: string) => ({ run: async () => void turns.push(name) });
  await measure(side('ours'), side('peer'));
  expect(turns.join(' ')).toBe('ours peer peer ours ours peer peer ours');
});

test('each round with a different result counts, and so does the warm-up', async () => {
  expect(await measure(giving([1], [2], [3], [4]), giving(['1'], [2], [], [4]))).toMatchObject({
    wrongResults: 2,
  });
});

test('a write is judged by its effect', async () => {
  const writer = (reply: string, rows: number) => ({ run: async () => reply, effect: async () => rows });
  expect(await measure(writer('ok', 1), writer('OK', 1))).toMatchObject({ wrongResults: 0 });
  expect(await measure(writer('ok', 1), writer('ok', 2))).toMatchObject({ wrongResults: 4 });
});

test('work that reads and writes can be judged by both', async () => {
  const side = (page: string) => ({ run: async () => page, effect: async (read: string) => [read, 1] });
  expect(await measure(side('a'), side('a'))).toMatchObject({ wrongResults: 0 });
  expect(await measure(side('a'), side('b'))).toMatchObject({ wrongResults: 4 });
});

test('work without a peer has only a time', async () => {
  const figures = figuresOf([await measure(giving())]);
  expect(figures).toMatchObject({ compared: 0, wrongResults: 0, missedTargets: 0 });
  expect(Object.keys(figures).slice(3)).toEqual(
    ['median', 'min', 'max'].map(name => `batch.mysql.large.ms.${name}`),
  );
});

test('the median ratio decides whether a target is missed', () => {
  const spread = (median: number) => ({ median, min: 1, max: 1234.5 });
  const outcomes = [2, 2.1].map(ratio => ({
    ...labels,
    target: 2,
    ms: spread(20),
    peerMs: spread(10),
    ratio: spread(ratio),
    wrongResults: 0,
  }));
  expect(figuresOf(outcomes)).toMatchObject({ compared: 2, missedTargets: 1 });
  expect(tableOf(outcomes).split('\n').slice(2)).toEqual([
    '| batch | mysql   | large   | 20 (1 to 1,230) | 10 (1 to 1,230) | 2 (1 to 1,230)   | 2         |',
    '| batch | mysql   | large   | 20 (1 to 1,230) | 10 (1 to 1,230) | 2.1 (1 to 1,230) | 2, missed |',
  ]);
});

test('a single round has no range', () => {
  const outcome = { ...labels, ms: { median: 58.5, min: 58.5, max: 58.5 }, wrongResults: 0 };
  expect(tableOf([outcome])).toMatch(/\| 58\.5 +\|/);
});
