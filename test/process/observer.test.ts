/** The observer as a process: its data directory, its secret and its monitoring. */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LocalObserver } from '../../src/lab/local-observer.ts';
import type { Enrolment } from '../../src/role/observer/protocol.ts';
import { connectObserver } from '../../src/server/observer/client.ts';
import { runProgram } from '../support/command.ts';

const enrolment: Enrolment = {
  id: 'pair',
  sites: [
    { id: 'a', name: 'rome' },
    { id: 'b', name: 'say "oslo"' },
  ],
  thresholdMs: 2_000,
  intervalMs: 0,
  others: 'leave',
  reinstates: false,
  observeOnly: false,
};

test('an observer keeps its secret and its pairs across a kill, and guards its directory', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-observer-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  await using observer = new LocalObserver('observer', directory);
  await observer.start();
  const { address, secret, secretFile, dataDirectory } = observer;
  expect(secret).toMatch(/^[0-9a-f]{64}$/);
  expect(statSync(secretFile).mode & 0o777).toBe(0o600);
  expect(JSON.parse(readFileSync(join(dataDirectory, 'observer.json'), 'utf8'))).toMatchObject({ address });
  const link = connectObserver({ address, secret });
  await link.register(enrolment, 60_000).finally(() => link.close());

  // The variable of `auto-failover enable` has the observer's prefix, and is no unknown key.
  const variables = { OBSTANDBY_OBSERVER_DATA_DIRECTORY: dataDirectory, OBSTANDBY_OBSERVER_SECRET: secret };
  const second = await runProgram(['observer', '--json'], { ...process.env, ...variables });
  expect(second.output).toContain('OBS_OBSERVER_DIRECTORY_LOCKED');

  await observer.kill();
  await observer.start();
  expect(observer.secret).toBe(secret);
  expect(await observer.status()).toMatchObject({ pairs: [{ id: 'pair', isEnded: false }], revocations: 0 });
  const metrics = await observer.get('/metrics');
  expect(metrics).toContain('obstandby_observer_pairs 1\n');
  expect(metrics).toContain(
    'obstandby_observer_site_revoked{pair="pair",site="say \\"oslo\\"",site_id="b"} 0\n',
  );
  await observer.stop();
  expect(readFileSync(join(observer.directory, 'observer.log'), 'utf8')).not.toContain(secret);
  const dumped = await runProgram(['dump', join(dataDirectory, 'observer.journal')], process.env);
  expect(dumped).toEqual({ code: 0, output: expect.stringContaining('"name":"rome"') });

  writeFileSync(secretFile, '\n');
  await expect(observer.start()).rejects.toMatchObject({ code: 'OBS_OBSERVER_SECRET_SHORT' });
});
