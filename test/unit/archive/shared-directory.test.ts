/** Which directory a location means, and who may read what is written there. */
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';

let root;
beforeEach(() => void (root = mkdtempSync(join(tmpdir(), 'obstandby-shared-'))));
afterEach(() => rmSync(root, { recursive: true }));

async function write(location) {
  const environment = {
    clock: nodeClock,
    random: nodeRandom,
    variables: {},
    dataDirectory: null,
    access: 'begin',
  };
  const store = await openObjectStore(location, environment);
  await store.put('folder/object', new Uint8Array(1));
  await store.close();
}

test.each([
  ['700', '', ['700', '700', '600']],
  ['770', '', ['700', '700', '600']],
  ['2775', '', ['2770', '2770', '660']],
  ['2750', '', ['2750', '2750', '640']],
  ['700', '&mode=0755', ['755', '755', '644']],
  ['700', '&mode=2770', ['2770', '2770', '660']],
])('below a directory of mode %s, with %j, the archive has the modes %j', async (mode, query, modes) => {
  chmodSync(root, mode);
  await write(`${root}/a?create=true${query}`);
  const modeOf = path => (statSync(join(root, path)).mode & 0o7777).toString(8);
  expect(['a', 'a/folder', 'a/folder/object'].map(modeOf)).toEqual(modes);
});

test.each(['night copies', 'night%20copies'])('%%20 finds the existing directory %j', async name => {
  mkdirSync(join(root, name));
  await write(`file://${root}/night%20copies?create=true`);
  expect(readdirSync(root)).toEqual([name]);
  expect(readdirSync(join(root, name, 'folder'))).toEqual(['object']);
});

test.each(['?mode=rw', '?mode=0600', '/%2E%2E/a'])('%s is refused', async rest => {
  await expect(write(`file://${root}${rest}`)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_URI_INVALID' });
});
