/**
 * 20,000 generated statements give the results and the metadata of a real MySQL server, except as the manual
 * lists.
 */
import type { Connection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { asText, type Difference, differencesOf, prepareTables } from '../support/differential/comparison.ts';
import { listedAs } from '../support/differential/listed.ts';
import { setup, statementOf } from '../support/differential/statements.ts';
import { MysqlServer } from '../support/mysql-server.ts';
import { useSqlClients } from '../support/sql-clients.ts';
import { DialectSession } from '../support/dialect-session.ts';
import { differencesBetweenPaths } from '../support/differential/paths.ts';
import { isPresent } from '../support/requirement.ts';

const runs = isPresent('the comparison with MySQL', ['mysqld']);

const batchSize = 1_000;
const firstSeeds = Array.from({ length: 20 }, (_, batch) => batch * batchSize);
/** A refusal is no silent difference, but the generated statements are ordinary ones. */
const refusedMax = batchSize / 100;

test.each(firstSeeds)('the statements from seed %i have one result on every path', async first => {
  const session = new DialectSession();
  for (const statement of setup) await session.run(statement);
  for (let seed = first; seed < first + batchSize; seed++)
    expect(await differencesBetweenPaths(session, seed)).toEqual([]);
});

describe.runIf(runs)('beside MySQL', () => {
  const { connect } = useSqlClients();
  let server: MysqlServer | undefined;
  let mysql: Connection;

  beforeAll(async () => {
    server = await MysqlServer.start();
    mysql = await server.connect(asText);
    await mysql.query('CREATE DATABASE acme');
    await mysql.query('USE acme');
    await prepareTables(mysql);
  });

  afterAll(async () => {
    mysql?.destroy();
    await server?.stop();
  });

  test.each(firstSeeds)('the statements of the seeds from %i', async first => {
    const ours = await connect(asText);
    await prepareTables(ours);
    const unlisted: Difference[] = [];
    for (let seed = first; seed < first + batchSize; seed++)
      unlisted.push(
        ...(await differencesOf(mysql, ours, statementOf(seed))).filter(each => listedAs(each) === undefined),
      );
    expect(unlisted.filter(({ kind }) => kind !== 'refused')).toEqual([]);
    expect(unlisted.slice(refusedMax)).toEqual([]);
  });
});
