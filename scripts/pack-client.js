/**
 * Packs `obstandby-client`, the client library without the server, into the given directory or the current
 * one. The package has the files of `dist` that the library's entry imports, so `npm run build` must have
 * run.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';

const { version, engines, license, type, exports, dependencies } = JSON.parse(
  readFileSync('package.json', 'utf8'),
);
const entry = exports['./client'];
const stage = mkdtempSync(join(tmpdir(), 'obstandby-client-'));

try {
  /** @type {Record<string, string>} */
  const needed = {};
  const files = new Set([join(entry.default), join(entry.types)]);
  for (const file of files) {
    const text = readFileSync(file, 'utf8').replace(/^\/\/# sourceMappingURL=.*/m, '');
    mkdirSync(join(stage, dirname(file)), { recursive: true });
    writeFileSync(join(stage, file), text);
    const extension = file.endsWith('.d.ts') ? '.d.ts' : '.js';
    for (const [, name = ''] of text.matchAll(
      /(?:^(?:import|export) (?:.* from )?|\bimport\()["'](.+?)["']/gm,
    )) {
      const [first = ''] = name.split('/');
      if (name.startsWith('.')) files.add(join(dirname(file), name.replace(/\.[jt]s$/, extension)));
      else if (!name.startsWith('node:')) needed[first] = dependencies[first];
    }
  }
  const manifest = {
    name: 'obstandby-client',
    version,
    description: 'The client library of obstandby',
    license,
    type,
    engines,
    exports: { '.': entry, './client': entry },
    dependencies: needed,
  };
  writeFileSync(join(stage, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  cpSync('LICENSE', join(stage, 'LICENSE'));
  cpSync('docs/applications/clients.md', join(stage, 'README.md'));
  const destination = resolve(process.argv[2] ?? '.');
  execFileSync('npm', ['pack', stage, '--loglevel=warn', '--pack-destination', destination], {
    stdio: 'inherit',
  });
} finally {
  rmSync(stage, { recursive: true });
}
