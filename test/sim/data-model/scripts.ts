/** The schema of the model test, and the writes and migrations that a seed draws. */
import type { SimRandom } from '../../support/sim/random.ts';

export interface Script {
  readonly sql: string;
  /**
   * What the author meant, for a text that would delete rows by accident in plain SQLite. The product must
   * either do this or refuse the text.
   */
  readonly meant?: string;
}

const id = 'id INTEGER PRIMARY KEY AUTOINCREMENT';
const columns = {
  account: `${id}, name TEXT`,
  invoice: `${id}, account INT REFERENCES account (id) ON DELETE CASCADE ON UPDATE CASCADE, total INT`,
};
type Parent = keyof typeof columns;

const invoiceTrigger = `CREATE TRIGGER invoice_deleted AFTER DELETE ON invoice BEGIN
  INSERT INTO journal (entry) VALUES ('deleted; ' || old.id); END;`;

const newAccount = (n: number): string => `INSERT INTO account (name) VALUES ('O''Neil; -- é ${n}');
  INSERT INTO invoice (account, total) SELECT id, ${n} FROM account ORDER BY id DESC LIMIT 2;
  INSERT INTO line SELECT max(id), x'00ff', ${n}.5 FROM invoice;`;

export const firstSchema = (n: number): string => `
  CREATE TABLE account (${columns.account});
  CREATE TABLE invoice (${columns.invoice});
  CREATE TABLE line (invoice INT REFERENCES invoice (id) ON DELETE SET NULL, code BLOB, weight REAL);
  CREATE TABLE plan (code INT PRIMARY KEY) WITHOUT ROWID;
  CREATE TABLE seat (plan INT REFERENCES plan (code) DEFERRABLE INITIALLY DEFERRED);
  CREATE TABLE journal (${id}, entry TEXT);
  CREATE TABLE ticket (${id}, n INT);
  CREATE TABLE note (id INTEGER PRIMARY KEY, body TEXT);
  CREATE VIRTUAL TABLE search USING fts5 (body, content = note, content_rowid = id);
  CREATE TRIGGER note_added AFTER INSERT ON note BEGIN
    INSERT INTO search (rowid, body) VALUES (new.id, new.body); END;
  CREATE TRIGGER note_deleted AFTER DELETE ON note BEGIN
    INSERT INTO search (search, rowid, body) VALUES ('delete', old.id, old.body); END;
  ${invoiceTrigger}
  ${newAccount(n)} ${newAccount(n)}
  INSERT INTO plan VALUES (0); INSERT INTO seat VALUES (0);
  INSERT INTO ticket (n) VALUES (0); INSERT INTO note (body) VALUES ('first word');`;

/** Every script adds a row, so the data shows how often it ran. */
const logged = (n: number): string => `INSERT INTO journal (entry) VALUES ('script ${n}');`;

const newTickets = (n: number): string =>
  `CREATE TABLE IF NOT EXISTS ticket (${id}, n INT); INSERT INTO ticket (n) VALUES (${n}), (${n});`;

const changes = (n: number): string[] => [
  newAccount(n),
  newTickets(n),
  `${newAccount(n)} DELETE FROM account WHERE id = (SELECT min(id) FROM account);`,
  `REPLACE INTO account SELECT min(id), 'replaced' FROM account; ${newAccount(n)}`,
  'UPDATE invoice SET total = total + 100;',
  `INSERT INTO seat VALUES (${n}); INSERT OR IGNORE INTO plan VALUES (${n});`,
  `INSERT INTO note (body) VALUES ('word w${n} ' || hex(zeroblob(${(n % 4) * 1_500})));`,
  'DELETE FROM note WHERE id = (SELECT min(id) FROM note);',
];

const mistakes = (n: number): string[] => [
  `${newTickets(n)} DROP TABLE ticket;`,
  'DROP TABLE IF EXISTS ticket;',
  'DROP TABLE IF EXISTS old_ticket; ALTER TABLE ticket RENAME TO old_ticket;',
  'DELETE FROM invoice;',
  // SQLite refuses these two at the commit.
  `INSERT INTO seat VALUES (-${n});`,
  'PRAGMA defer_foreign_keys=ON; INSERT INTO invoice (account) VALUES (-1);',
];

/** One transaction. `n` is unique in the run. */
export function drawWrite(random: SimRandom, n: number): Script {
  const second = random.pick(random.chance(1, 2) ? mistakes(n) : changes(n));
  return { sql: `BEGIN; ${logged(n)} ${random.pick(changes(n))} ${second} COMMIT;` };
}

/** A migration file. Most rebuild parent tables, in the ways in which migration tools do. */
export function drawMigration(random: SimRandom, n: number): Script {
  const rebuild = (
    table: Parent,
  ): string => `CREATE TABLE new_${table} (${columns[table]}, CHECK (id <> -${n}));
    INSERT INTO new_${table} SELECT * FROM ${table}; DROP TABLE ${table};
    ALTER TABLE new_${table} RENAME TO ${table}; ${table === 'invoice' ? invoiceTrigger : ''}`;
  const withoutKeys = (sql: string): string => `PRAGMA foreign_keys=OFF; ${sql} PRAGMA foreign_keys=ON;`;
  const [one, both] = [rebuild(random.pick(['account', 'invoice'])), rebuild('account') + rebuild('invoice')];
  const { sql, meant } = random.pick<Script>([
    drawWrite(random, n),
    { sql: `${drawWrite(random, n).sql} CREATE INDEX line_${n} ON line (invoice);` },
    { sql: `ALTER TABLE note ADD c${n} INT DEFAULT ${n}; UPDATE invoice SET total = total * 2;` },
    { sql: `PRAGMA user_version = ${n}; CREATE VIEW notes_${n} AS SELECT body FROM note;` },
    { sql: `${newAccount(n)} ALTER TABLE missing ADD c INT;` },
    { sql: withoutKeys(one) },
    { sql: withoutKeys(`BEGIN; ${both} COMMIT;`) },
    { sql: `PRAGMA defer_foreign_keys=ON; ${withoutKeys(both)} PRAGMA defer_foreign_keys=OFF;` },
    { sql: withoutKeys(rebuild('account')) + rebuild('invoice'), meant: withoutKeys(both) },
    { sql: one, meant: withoutKeys(one) },
    { sql: `PRAGMA defer_foreign_keys=ON; ${one}`, meant: withoutKeys(one) },
  ]);
  return { sql: `${sql} ${logged(n)}`, ...(meant !== undefined && { meant: `${meant} ${logged(n)}` }) };
}
