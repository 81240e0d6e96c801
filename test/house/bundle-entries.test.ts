/** A checkout can start any source file as a thread or a process. The package has only the bundle's entries. */
import { globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { entries } from '../../scripts/bundle.js';

const sources = join(import.meta.dirname, '../../src');

test('the entries of the bundle are the modules that are started by their path', () => {
  const started = globSync('**/*.ts', { cwd: sources }).flatMap(path =>
    [...readFileSync(join(sources, path), 'utf8').matchAll(/\(\s*'(\.[^']*)',\s*import\.meta\.url/g)]
      .filter(({ index, input }) => !input.endsWith('new URL', index))
      .map(([, module]) => join(dirname(path), module)),
  );
  // `bin/run.js` loads the first, and the build the second.
  expect(new Set(entries)).toEqual(new Set(['cli/main', 'ops/dashboard/bundle', ...started]));
});
