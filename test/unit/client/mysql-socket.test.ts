/** The TLS checks of the SQL shell and the client library, against a real listener. */
import type { SslOptions } from 'mysql2';
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { openMysqlSocket } from '../../../src/client/mysql-socket.ts';
import { makeCertificate } from '../../support/certificate.ts';
import { rootPassword, startTestFrontEnd } from '../../support/front-end.ts';

async function serve(host: string) {
  const tls = makeCertificate({ host });
  const server = await startTestFrontEnd({ tls });
  onTestFinished(() => server.stop());
  const logIn = (dialled: string, ssl: SslOptions): Promise<string> =>
    createConnection({
      ...openMysqlSocket({ host: dialled, port: server.port }, ssl),
      user: 'root@acme',
      password: rootPassword,
    }).then(
      connection => connection.end().then(() => 'accepted'),
      (error: Error) => error.message,
    );
  return { ca: tls.certificate, logIn };
}

test.each([
  ['127.0.0.1', '127.0.0.1', 'accepted'],
  ['localhost', 'localhost', 'accepted'],
  ['localhost', '127.0.0.1', 'does not match'],
  ['db.example', 'localhost', 'does not match'],
])('a certificate for %s, dialled as %s: %s', async (host, dialled, outcome) => {
  const { ca, logIn } = await serve(host);
  expect(await logIn(dialled, { ca })).toContain(outcome);
});

test('the name check can be turned off, and a changed CA applies to the next connection', async () => {
  const { ca, logIn } = await serve('db.example');
  const ssl = { ca: makeCertificate().certificate, verifyIdentity: false };
  expect(await logIn('127.0.0.1', ssl)).toContain('self-signed');
  ssl.ca = ca;
  expect(await logIn('127.0.0.1', ssl)).toBe('accepted');
});
