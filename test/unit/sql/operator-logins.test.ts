import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { operatorLoginMs } from '../../../src/sql/limits.ts';
import { issueOperatorLogin } from '../../../src/sql/operator-logins.ts';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';

test("an operator's secret logs in as root, once, and not after it has expired", async () => {
  const server = await startWholeFrontEnd();
  onTestFinished(() => server.stop());
  const logIn = (user: string, password: string, sql = 'SELECT 1') =>
    createConnection({ host: '127.0.0.1', port: server.port, user: `${user}@acme`, password }).then(
      connection => connection.query(sql).then(() => connection.end().then(() => 'accepted')),
      error => error.errno,
    );
  await logIn('root', rootPassword, "CREATE USER other IDENTIFIED BY 'x'");
  const secret = issueOperatorLogin(server.site.engine, nodeRandom, nodeClock);
  const old = issueOperatorLogin(server.site.engine, nodeRandom, {
    now: () => nodeClock.now() - operatorLoginMs,
  });
  expect(await logIn('other', secret)).toBe(1045);
  expect(await logIn('root', '')).toBe(1045);
  expect(await logIn('root', old)).toBe(1045);
  expect(await logIn('root', secret)).toBe('accepted');
  expect(await logIn('root', secret)).toBe(1045);
});
