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

/**
 * The same tables as a release before strict mode stored them, so that translations contain no checks of
 * values.
 */
export function preparedLenient(): DialectSession {
  const session = new DialectSession();
  session.database.exec(`
    CREATE TABLE "t" ("id" INTEGER PRIMARY KEY AUTOINCREMENT, "a" INT DEFAULT 5, "b" VARCHAR(50) DEFAULT 'x', "c" DATETIME);
    CREATE UNIQUE INDEX "t$ua" ON "t" ("a");
    CREATE TABLE "u" ("id" INTEGER PRIMARY KEY NOT NULL, "a" INT, "t_id" INT)`);
  return session;
}
