/** The verdict and the choice of shard of `.ci/run`, in a copy whose installers and stages are stubs. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { readSource } from './source-tree.ts';

let home: string;

const stub = (name: string, script: string): void =>
  writeFileSync(join(home, '.ci', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });

function run(commit: string, variables = {}, ...flags: string[]) {
  stub('git', `echo ${commit}`);
  const env = { HOME: home, PATH: `${home}/.ci:/usr/bin:/bin`, ...variables };
  const { status, stdout } = spawnSync('bash', [join(home, '.ci/run'), ...flags], { env, encoding: 'utf8' });
  return { status, shard: /^Shards: (\d)/.exec(stdout)?.[1], summary: stdout.trimEnd().split('\n').at(-1) };
}

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'obstandby-ci-'));
  mkdirSync(join(home, '.ci'));
  writeFileSync(join(home, '.ci/run'), readSource('.ci/run'));
  for (const name of ['npm', 'micromamba', 'install-check']) stub(name, 'true');
  stub('dpkg-query', 'echo install ok installed');
});
afterEach(() => rmSync(home, { recursive: true }));

test.for(['ci', 'check', 'long:sim', 'long:alone', 'long:real', 'long:unit'])(
  'after the stage %s has failed, later commits repeat the shard until it passes',
  word => {
    stub('npm', `case " $* " in *" ${word} "*) exit 1; esac`);
    expect(run('0000001')).toMatchObject({ status: 1, shard: '2' });
    stub('npm', 'true');
    expect(run('0000002')).toMatchObject({ status: 0, shard: '2' });
    expect(run('0000002')).toMatchObject({ status: 0, shard: '3' });
  },
);

test('a failed installation fails the run; where skips are allowed, they are counted', () => {
  stub('micromamba', 'false');
  stub('npm', '[ "$1" != test ] || echo SKIPPED >>"$OBSTANDBY_CI_RESULTS/skips"');
  expect(run('0000000').status).toBe(1);
  expect(run('0000000', { OBSTANDBY_REQUIRE_ALL: '0' })).toMatchObject({
    status: 0,
    summary: '0 passed, 0 failed, 1 skipped',
  });
});

test('--all records the times of slow unit tests and of the long tests that shards have', () => {
  const files = [
    '12.4 1 0 test/unit/slow.test.ts quick:unit',
    '9.0 1 0 test/unit/faster.test.ts long:unit',
    '30.0 1 0 test/smoke/start.test.ts quick:smoke',
    '70.0 1 0 test/s3/ceph.test.ts long:ceph',
    '2.2 1 0 test/site/roles.test.ts long:site',
    '45.7 1 0 test/process/kill.test.ts long:real',
  ];
  stub('npm', `[ "$1" != test ] || echo '${files.join('\n')}' >>"$OBSTANDBY_CI_RESULTS/files"`);
  mkdirSync(join(home, 'test'));
  expect(run('0000000', {}, '--all')).toMatchObject({ status: 0, summary: '6 passed, 0 failed, 0 skipped' });
  expect(readFileSync(join(home, 'test/times.txt'), 'utf8')).toBe(
    '46 test/process/kill.test.ts\n2 test/site/roles.test.ts\n12 test/unit/slow.test.ts\n',
  );
});
