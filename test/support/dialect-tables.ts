/** A session of the dialect with the two tables that its tests are written for. */
import { DialectSession } from './dialect-session.ts';

const tables = [
  "CREATE TABLE t (id INT NOT NULL AUTO_INCREMENT, a INT DEFAULT 5, b VARCHAR(50) DEFAULT 'x', c DATETIME NULL, PRIMARY KEY (id), UNIQUE KEY ua (a))",
  'CREATE TABLE u (id INT PRIMARY KEY, a INT, t_id INT)',
];

export async function prepared(
  context: ConstructorParameters<typeof DialectSession>[0] = {},
): Promise<DialectSession> {
  const session = new DialectSession(context);
  for (const table of tables) await session.run(table);
  return session;
}
