/** TLS, tokens and audit records of a real server, through the command line. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { connectApi } from '../../src/client/http-request.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { makeCertificate } from '../support/certificate.ts';
import { obstandby, runProgram } from '../support/command.ts';

test('a remote command needs a trusted certificate and a wide enough token, and changes are audited', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'api-access-'));
  const put = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const [first, second] = [makeCertificate(), makeCertificate()];
  const http = { tlsCertFile: put('cert.pem', first.certificate), tlsKeyFile: put('key.pem', first.key) };
  const site = new LocalSite('rome', directory, process.env, { http });
  onTestFinished(async () => {
    await site.kill();
    rmSync(directory, { recursive: true });
  });
  await site.start();
  const { httpAddress } = site.addresses;

  const token = String((await obstandby(site, 'token', 'create', 'watcher')).body['token']);
  const target = ['--server', httpAddress, '--token-file', put('token', `${token}\n`), '--json'];
  const remote = async (ca: string, ...words: string[]) =>
    JSON.parse((await runProgram([...words, ...target, '--ca-file', put('ca.pem', ca)], process.env)).output);
  expect(await remote(first.certificate, 'tenant', 'create', 'x')).toMatchObject({
    error: { code: 'OBS_API_SCOPE' },
  });
  expect(await remote(second.certificate, 'token', 'list')).toMatchObject({ error: { code: 'OBS_API_TLS' } });
  const plain = connectApi({ url: `http://${httpAddress}`, token });
  await expect(plain.call('token-list', {})).rejects.toMatchObject({ code: 'OBS_API_TLS' });

  const password = readFileSync(join(site.dataDirectory, 'http.token'), 'utf8');
  const sql = await createConnection({ host: '127.0.0.1', port: site.sqlPort, user: 'root@sys', password });
  await expect(sql.query("CREATE STANDBY TENANT s LOG_RESTORE_SOURCE = 'PASSWORD=hunter2'")).rejects.toThrow(
    /source/i,
  );
  await sql.end();

  put('cert.pem', second.certificate);
  put('key.pem', second.key);
  const audit = () => remote(second.certificate, 'events', '--module', 'audit');
  await expect.poll(audit, { interval: 1_000 }).toMatchObject({
    events: [
      { event: 'token-create', detail: { caller: '(http.token)', arguments: 'watcher read', outcome: 'OK' } },
      {
        event: 'standby-create',
        tenant: 's',
        detail: {
          via: 'sql',
          caller: 'root@sys',
          from: '127.0.0.1',
          outcome: expect.stringMatching(/^OBS_/),
        },
      },
    ],
  });

  expect(await obstandby(site, 'token', 'revoke', 'watcher')).toMatchObject({ exitCode: 0 });
  expect(await audit()).toMatchObject({ error: { code: 'OBS_API_UNAUTHORIZED' } });
  const log = readFileSync(join(site.directory, 'server.log'), 'utf8');
  expect([token, password, 'hunter2'].filter(secret => log.includes(secret))).toEqual([]);
});
