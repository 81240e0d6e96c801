import { execFileSync } from 'node:child_process';
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const module = new URL('../../../../src/server/process/temporary-files.ts', import.meta.url);

test("SQLite's temporary files go to the data directory, also if SQLite was in use before", () => {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), "obs-it's-")));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const program = `
    import { readdirSync, readlinkSync, existsSync } from 'node:fs';
    import Database from 'better-sqlite3';
    import { keepTemporaryFilesIn } from '${module.href}';
    const database = new Database(':memory:');
    keepTemporaryFilesIn(process.argv[1]);
    database.exec('PRAGMA temp.cache_size = 1; CREATE TEMP TABLE t AS SELECT zeroblob(1000000)');
    const links = readdirSync('/proc/self/fd').map(fd => '/proc/self/fd/' + fd).filter(existsSync);
    console.log(links.map(link => readlinkSync(link)).join('\\n'));`;
  const open = execFileSync(process.execPath, ['--input-type=module', '-e', program, directory], { env: {} });
  expect(String(open)).toContain(`${directory}/`);
});
