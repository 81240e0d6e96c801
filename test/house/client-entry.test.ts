/** `obstandby/client` runs inside applications, so it must stay small. */
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, test } from 'vitest';

test('the client library loads nothing of the server', async () => {
  const { metafile } = await build({
    absWorkingDir: join(import.meta.dirname, '../..'),
    entryPoints: ['src/client/library/entry.ts'],
    bundle: true,
    packages: 'external',
    platform: 'node',
    metafile: true,
    write: false,
    format: 'esm',
  });
  const imports = Object.values(metafile.inputs).flatMap(input => input.imports.map(({ path }) => path));
  const allowed =
    /^(node:|mysql2$|zod$|src\/(api|base|client|mysql)\/|src\/platform\/(clock|name-cache|pinned-key|pinned-tls|signed-urls|tunnel-agent)\.ts$)/;
  expect(imports.filter(path => !allowed.test(path))).toEqual([]);
});
