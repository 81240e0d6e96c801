/** A small database with the SQLite features that adoption must keep, and a way to compare two files. */
import { createHash } from 'node:crypto';
import Database from 'better-sqlite3';

export const sampleSchema = `
PRAGMA user_version = 7;
PRAGMA application_id = 42;
CREATE TABLE note (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT) STRICT;
CREATE TABLE tag (name TEXT PRIMARY KEY) WITHOUT ROWID;
CREATE VIRTUAL TABLE search USING fts5(body);
CREATE VIRTUAL TABLE box USING rtree(id, low, high);
CREATE VIEW short AS SELECT * FROM note WHERE length(body) < 9;
CREATE TRIGGER indexed AFTER INSERT ON note BEGIN
  INSERT INTO search VALUES (CASE WHEN 1 THEN new.body END);
  INSERT INTO box VALUES (new.id, 0, 1);
END;
INSERT INTO note (body) VALUES ('it''s; here'), ('größe');
INSERT INTO tag VALUES ('a');
`;

/**
 * Header fields, the schema and a digest of each table. An export rebuilds a full-text index, so its words and
 * their positions are compared, and not its segments.
 */
export function contentOf(path: string) {
  const database = new Database(path, { readonly: true });
  try {
    const pragmas = [
      'user_version',
      'application_id',
      'page_size',
      'encoding',
      'auto_vacuum',
      'integrity_check',
    ];
    const objects = database
      .prepare<[], { name: string; type: string; sql: string }>(
        'SELECT name, type, sql FROM sqlite_schema ORDER BY name',
      )
      .all();
    const digestOf = (table: string) => {
      const hash = createHash('sha256');
      const index = /^(.*)_(data|idx)$/.exec(table)?.[1];
      const isSegments = objects.some(({ name, sql }) => name === index && /USING fts5/i.test(sql));
      if (isSegments)
        database.exec(
          `CREATE VIRTUAL TABLE temp."words of ${table}" USING fts5vocab(main, "${index}", instance)`,
        );
      const source = isSegments ? `words of ${table}` : table;
      for (const cell of database.prepare(`SELECT * FROM "${source}"`).raw().all().flat())
        hash.update(Buffer.isBuffer(cell) ? cell : `${JSON.stringify(cell)},`);
      return hash.digest('hex');
    };
    return {
      header: pragmas.map(name => database.pragma(name, { simple: true })),
      objects: objects.map(each => ({ ...each, digest: each.type === 'table' ? digestOf(each.name) : null })),
    };
  } finally {
    database.close();
  }
}
