/** Real servers encrypt their links however they were paired, and open no client port in plain text unasked. */
import { afterEach, expect, test } from 'vitest';
import { addressText, netAddress } from '../../src/base/address.ts';
import { runProgram } from '../support/command.ts';
import { createTenant, endAll, password, startSite, temporaryDirectory } from '../support/lone-site.ts';
import { tap } from '../support/tap.ts';

afterEach(endAll);

test("sites that share a credential or a user's password send nothing readable", async () => {
  const [rome, oslo] = await Promise.all([startSite({ name: 'rome' }), startSite({ name: 'oslo' })]);
  await createTenant(rome, 'shop');
  const relay = await tap(netAddress(rome.addresses.peerAddress));
  const from = addressText(relay.address);
  const source = `SERVICE=${from} USER=root@shop PASSWORD=${password}`;
  await oslo.api.call('standby-create', { name: 'shop', source });
  const { secret } = await rome.api.call('standby-credential', { site: 'oslo' });
  const followed = await oslo.api.call('standby-follow', { from, secret, pattern: '*', archive: null });
  expect(followed.tenants).toEqual(['shop']);
  expect(relay.seen().length).toBeGreaterThan(4096);
  expect(relay.seen()).not.toMatch(/localTenant|SQLite format|CREATE TABLE/);
});

const sites = JSON.stringify([{ id: 'a', urls: ['http://127.0.0.1:1'], token: 't', key: '0'.repeat(64) }]);

test.each([
  ['server', 'sql'],
  ['server', 'libsql'],
  ['server', 'http'],
  ['proxy run', 'sql'],
  ['proxy run', 'libsql'],
])('%s needs a key to open its %s port without TLS, and --check names it', async (command, section) => {
  const prefix = `OBSTANDBY_${command === 'server' ? '' : 'PROXY_'}${section.toUpperCase()}`;
  const environment = {
    ...process.env,
    OBSTANDBY_DATA_DIRECTORY: temporaryDirectory(),
    OBSTANDBY_PROXY_SITES: sites,
    [`${prefix}_HOST`]: '0.0.0.0',
    [`${prefix}_PORT`]: '0',
  };
  const words = [...command.split(' '), '--json'];
  for (const flags of [['--check'], []])
    expect(await runProgram([...words, ...flags], environment)).toEqual({
      code: 2,
      output: expect.stringContaining(`${section}.allowPlaintext: must be true`),
    });
  const allowed = { ...environment, [`${prefix}_ALLOW_PLAINTEXT`]: 'true' };
  expect(await runProgram([...words, '--check'], allowed)).toMatchObject({ code: 0 });
});
