/** The answers that the quick suite expects of a tenant are those of a real MySQL server. */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { mysqlAnswers } from '../support/mysql-answers/cases.ts';
import { answered, answeringClient } from '../support/mysql-answers/steps.ts';
import { MysqlServer } from '../support/mysql-server.ts';
import { isPresent } from '../support/requirement.ts';

describe.runIf(isPresent('the answers of MySQL', ['mysqld']))('in MySQL', () => {
  let server: MysqlServer;

  beforeAll(async () => {
    server = await MysqlServer.start();
  });
  afterAll(() => server?.stop());

  test.each(mysqlAnswers)('%s', async (_, steps) => {
    const client = await server.connect(answeringClient);
    onTestFinished(() => client.destroy());
    await client.query('CREATE DATABASE IF NOT EXISTS acme; USE acme');
    expect(await answered(client, steps)).toEqual(steps);
  });
});
