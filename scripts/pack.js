/**
 * Packs obstandby into the given directory or the current one. The tarball is that of `npm pack` without the
 * package's scripts: only an install from git needs `prepare`, but npm 11 warns of it in a tarball too.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const { scripts: _scripts, ...manifest } = JSON.parse(readFileSync('package.json', 'utf8'));
const name = `${manifest.name}-${manifest.version}.tgz`;
const stage = mkdtempSync(join(tmpdir(), 'obstandby-pack-'));

try {
  execFileSync('npm', ['pack', '--loglevel=warn', '--pack-destination', stage], { stdio: 'inherit' });
  execFileSync('tar', ['-xzf', name], { cwd: stage });
  writeFileSync(join(stage, 'package/package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  execFileSync('tar', ['-czf', resolve(process.argv[2] ?? '.', name), 'package'], { cwd: stage });
} finally {
  rmSync(stage, { recursive: true });
}
