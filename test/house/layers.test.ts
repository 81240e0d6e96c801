import { expect, test } from 'vitest';
import { layers } from './layers.ts';
import { filesBelow, importCircle, type LayerEdge, layerEdges, readSource } from './source-tree.ts';

const violations = (edges: readonly LayerEdge[]): string[] =>
  edges
    .filter(({ from, to }) => layers[from]?.imports.includes(to) !== true)
    .filter(({ from, to, isTypeOnly }) => !(isTypeOnly && layers[from]?.types?.includes(to) === true))
    .map(({ from, to, file }) => `${file}: ${from} may not import ${to}`);

const sources = filesBelow('src').map(path => ({ path, source: readSource(path) }));

test('imports between folders follow the layer table', () => {
  const edges = layerEdges(sources);
  expect(edges.length).toBeGreaterThan(20);
  expect(violations(edges)).toEqual([]);
});

test('the check finds a deliberate violation, type-only and dynamic imports included', () => {
  const bad = [
    { path: 'src/palf/a.ts', source: "import type { Clock } from '../platform/clock.ts';" },
    { path: 'src/base/b.ts', source: "const x = await import('../sql/front-end.ts');" },
    { path: 'src/role/c.ts', source: "export { x } from '../cluster/operations.ts';" },
    { path: 'src/role/d.ts', source: "import {\n  a,\n  b,\n} from '../codec/clog.ts';" },
  ];
  expect(violations(layerEdges(bad))).toEqual([
    'src/palf/a.ts: palf may not import platform',
    'src/base/b.ts: base may not import sql',
    'src/role/c.ts: role may not import cluster',
  ]);
});

test('a folder that is allowed for types only may not be loaded', () => {
  const files = [
    { path: 'src/api/a.ts', source: "import type { RoleRow } from '../role/row.ts';" },
    { path: 'src/api/b.ts', source: "import { isUnfinished } from '../role/row.ts';" },
    { path: 'src/api/c.ts', source: "import { type RoleRow } from '../role/row.ts';" },
  ];
  expect(violations(layerEdges(files))).toEqual([
    'src/api/b.ts: api may not import role',
    'src/api/c.ts: api may not import role',
  ]);
});

test('every folder of src has a row in the table', () => {
  const folders = new Set(sources.map(({ path }) => path.split('/')[1] ?? ''));
  expect([...folders].filter(folder => layers[folder] === undefined)).toEqual([]);
});

test('the host of the replicas imports nothing that imports it', () => {
  expect(importCircle('src/replica/host.ts')).toBeNull();
  const read = (path: string): string => `import type { T } from './${path === 'a.ts' ? 'b' : 'a'}.ts';`;
  expect(importCircle('a.ts', read)).toEqual(['a.ts', 'b.ts']);
});
