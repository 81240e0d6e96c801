/**
 * Statements with the answers of MySQL 8.4. The quick suite runs them on a tenant, and the long suite checks
 * the answers on a real MySQL server.
 */
import type { Connection, ConnectionOptions, ResultSetHeader } from 'mysql2/promise';
import { asText } from '../differential/comparison.ts';

/** A statement, or one with its answer: rows as `1,a|2,b`, affected rows, or an error's number. */
export type Step = string | readonly [sql: string, answer: string | number | { readonly errno: number }];
export type Cases = Readonly<Record<string, readonly Step[]>>;

/** Like PHP's and Python's drivers, this client does not ask for CLIENT_FOUND_ROWS. */
export const answeringClient: ConnectionOptions = {
  ...asText,
  multipleStatements: true,
  flags: ['-FOUND_ROWS'],
};

async function answerOf(client: Connection, sql: string): Promise<Step[1]> {
  try {
    const [result] = await client.query(sql);
    if (!Array.isArray(result)) return (result as ResultSetHeader).affectedRows;
    return (result as (string | null)[][]).map(row => row.map(String).join()).join('|');
  } catch (error) {
    const { errno } = error as { errno?: number };
    if (errno === undefined) throw error;
    return { errno };
  }
}

/** Drops every table and view, and resets the settings that a test may have changed. */
export async function emptyDatabase(client: Connection): Promise<void> {
  const [tables] = await client.query('SHOW FULL TABLES');
  const drops = (tables as string[][]).map(
    ([name, kind]) => `DROP ${kind === 'VIEW' ? kind : 'TABLE'} \`${name}\`;`,
  );
  await client.query(
    `SET foreign_key_checks = 0; ${drops.join('')} SET foreign_key_checks = 1, time_zone = '+00:00'`,
  );
  await client.query('ALTER DATABASE COLLATE utf8mb4_0900_ai_ci; SET NAMES utf8mb4');
}

/** Runs the steps in an emptied database, and returns them with the answers that they got. */
export async function answered(client: Connection, steps: readonly Step[]): Promise<Step[]> {
  await emptyDatabase(client);
  return continued(client, steps);
}

/** The same in the database as it is. */
export async function continued(client: Connection, steps: readonly Step[]): Promise<Step[]> {
  const results: Step[] = [];
  for (const step of steps) {
    if (typeof step === 'string') await client.query(step);
    results.push(typeof step === 'string' ? step : [step[0], await answerOf(client, step[0])]);
  }
  return results;
}
