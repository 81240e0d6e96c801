/**
 * Translates ANALYZE TABLE, OPTIMIZE TABLE and VACUUM. The first two return the status table that MySQL's
 * tools expect.
 *
 * A tenant is one file, so space can only be reclaimed for all tables at once: OPTIMIZE of any table is a
 * VACUUM. A VACUUM must run alone, never as one of several engine statements.
 */
import type { DialectContext, Plan } from '../../plan.ts';
import { quoteName } from '../print/fragment.ts';
import { knownShape, type ShapeLookup } from '../bind/shape-lookup.ts';
import type { StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { answer } from '../session/show.ts';

/** The engine statement that reclaims the file's free space. */
export const vacuumSql = 'VACUUM';

const ddl = (sql: string): Plan => ({ kind: 'engine', class: 'ddl', sql });

/** Null when the statement is none of these. */
export function planMaintenance(
  statement: StatementText,
  shapeOf: ShapeLookup,
  context: DialectContext,
): readonly Plan[] | null {
  const cursor = new TokenCursor(statement);
  const verb = cursor.takeOne('analyze', 'optimize', 'vacuum');
  if (verb === undefined) return null;
  if (verb === 'vacuum') {
    cursor.expectEnd();
    return [ddl(vacuumSql)];
  }
  cursor.takeOne('no_write_to_binlog', 'local');
  if (cursor.takeOne('table', 'tables') === undefined) throw cursor.error();
  const found: string[] = [];
  const rows: string[][] = [];
  do {
    const { schema, name } = cursor.qualifiedName();
    const place = schema ?? context.schema;
    const shown = place === null ? name : `${place}.${name}`;
    const shape = knownShape(name, shapeOf);
    if (shape?.view === false) {
      found.push(shape.name);
      rows.push([shown, verb, 'status', 'OK']);
    } else {
      const why = shape === null ? `Table '${shown}' doesn't exist` : `'${shown}' is not BASE TABLE`;
      rows.push([shown, verb, 'Error', why], [shown, verb, 'status', 'Operation failed']);
    }
  } while (cursor.takeSymbol(','));
  cursor.expectEnd();
  const work = verb === 'analyze' ? found.map(name => `ANALYZE ${quoteName(name)}`) : [vacuumSql];
  const status = answer(['Table', 'Op', 'Msg_type', 'Msg_text'], rows);
  return [...(found.length === 0 ? [] : work.map(ddl)), status];
}
