/** Every call between servers is a row of the table, with one name and one handler. */
import { expect, test } from 'vitest';
import { clusterCalls } from '../../src/cluster/calls.ts';
import { opsCalls } from '../../src/ops/calls.ts';
import { replicaCalls } from '../../src/replica/calls.ts';
import { arbiterCalls } from '../../src/rpc/arbiter-calls.ts';
import { sysCalls } from '../../src/sys/calls.ts';
import { filesBelow, readSource } from './source-tree.ts';

const names = [arbiterCalls, sysCalls, replicaCalls, clusterCalls, opsCalls].flatMap(({ rows }) =>
  Object.keys(rows),
);
const sources = filesBelow('src').map(path => ({ path, text: readSource(path) }));

test('no two sections have a row with the same name', () => {
  expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([]);
});

test('each row has one handler', () => {
  const owners = sources.filter(({ text }) => text.includes('Calls.serve('));
  const served = owners.flatMap(({ text }) =>
    [...text.matchAll(/'([a-z]+\.[\w-]+)':/g)].map(([, name = '']) => name),
  );
  expect(served.toSorted()).toEqual(names.toSorted());
});

test('no handler is registered outside the table', () => {
  const others = sources.filter(
    ({ path, text }) => !path.startsWith('src/rpc/') && text.includes('.onRequest('),
  );
  expect(others.map(({ path }) => path)).toEqual([]);
});
