/** Generated programs give MySQL's results and tables, or an error that changes nothing. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { programOf } from '../support/programs/generator.ts';
import { sortingGroups } from '../support/programs/known.ts';
import { runProgram } from '../support/programs/runner.ts';
import { startSides } from '../support/programs/servers.ts';
import { caseText, shrunk } from '../support/programs/shrinker.ts';
import { isPresent } from '../support/requirement.ts';

const programCount = 6;
/** Refusing everything would pass the comparison. */
const refusedShareMax = 0.05;
/** So would programs that MySQL rejects too. */
const comparedShareMin = 0.6;

describe.runIf(isPresent('the comparison with MySQL', ['mysqld', 'mysql', 'mysqldump']))(
  'beside MySQL',
  () => {
    let sides: Awaited<ReturnType<typeof startSides>>;

    beforeAll(async () => {
      sides = await startSides();
    });
    afterAll(() => sides?.[Symbol.asyncDispose]());

    test('the programs of the first seeds do not differ, and few of their steps are refused', async () => {
      const totals = { steps: 0, refused: 0, compared: 0 };
      for (let seed = 0; seed < programCount; seed++) {
        const program = programOf(seed);
        const { findings, refusals, compared } = await runProgram(sides, program);
        if (findings.length > 0) expect.fail(`Seed ${seed}:\n${caseText(await shrunk(sides, findings[0]))}`);
        totals.steps += program.length;
        totals.refused += refusals.length;
        totals.compared += compared;
      }
      expect(totals.refused / totals.steps).toBeLessThan(refusedShareMax);
      expect(totals.compared / totals.steps).toBeGreaterThan(comparedShareMin);
    });

    test('a difference in a table is found and shrunk', async () => {
      const { findings } = await runProgram(sides, [
        'CREATE TABLE other (id INT)',
        'CREATE TABLE t (id INT, unused INT, s TEXT, k INT)',
        'INSERT INTO t SET id = 1, unused = 2, k = 3',
        'UPDATE t SET s = VERSION()',
        'SELECT * FROM t',
      ]);
      expect(findings).toHaveLength(1);
      expect((await shrunk(sides, findings[0])).steps).toEqual([
        'CREATE TABLE t (id INT, s TEXT, k INT)',
        'INSERT INTO t SET id = 1, k = 3',
        'UPDATE t SET s = VERSION()',
      ]);
    });

    test('an invalid value in a row that only one plan examines is no difference', async () => {
      const report = await runProgram(sides, [
        'CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9), KEY (s))',
        "INSERT INTO t VALUES (1, 'abc'), (2, '7')",
        'DELETE FROM t WHERE s = 7',
      ]);
      expect(report).toEqual({ findings: [], refusals: [], compared: 2 });
    });

    test("a sum of quotients that one of MySQL's plans gives is no difference", async () => {
      const query = 'SELECT SUM(p / 3) FROM t GROUP BY k';
      const report = await runProgram(sides, [
        'CREATE TABLE t (k INT, p DECIMAL(8, 2))',
        'INSERT INTO t VALUES (1, 19.99), (1, 19.99)',
        query,
      ]);
      expect(report).toEqual({ findings: [], refusals: [], compared: 3 });
      const sum = async (sql: string) => (await sides.mysql.read(sql)).results[0].rows;
      expect([await sum(query), await sum(sortingGroups(query))]).toEqual([[['13.326666']], [['13.326667']]]);
    });

    test('MySQL undoes a write that only the tenant fails', async () => {
      const report = await runProgram(sides, [
        'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, p DECIMAL(30, 10))',
        'BEGIN',
        'INSERT INTO t (p) VALUES (1)',
        'INSERT INTO t (p) VALUES (12345678901234.123456789)',
        'INSERT INTO t (p) VALUES (2)',
        'ROLLBACK',
      ]);
      expect(report).toEqual({ findings: [], refusals: [expect.stringMatching(/^1264 /)], compared: 5 });
    });
  },
);
