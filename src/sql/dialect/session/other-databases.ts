/**
 * Keeps statements about other databases away from the tenant's tables. Every statement that is parsed passes
 * here first, so the later steps may drop a table's qualifier without looking at it. `../database-names.ts`
 * says which names are the tenant's own.
 */
import { ObError } from '../../../base/errors.ts';
import { isSystemDatabase } from '../../database-names.ts';
import type { DialectContext } from '../../plan.ts';
import { viewNames } from '../../views/view-definitions.ts';
import { metadataTable } from './information-schema.ts';
import { TableNeeded } from '../bind/shape-lookup.ts';
import { StatementText } from '../lex/statement-text.ts';
import { shownDatabase, type TableReference, tableReferences } from '../lex/table-references.ts';

interface CheckedStatement {
  /** The statement left to run. DROP … IF EXISTS omits other databases' tables, and may become empty. */
  readonly statement: StatementText;
  /** The qualifiers accepted as the tenant's database. A translation is valid only where all refer to it. */
  readonly databases: readonly string[];
}

/** Throws MySQL's error for a missing table or database, or TableNeeded to read the stored name first. */
export function checkDatabases(statement: StatementText, context: DialectContext): CheckedStatement {
  const databases = new Set<string>();
  const isOwn = (database: string | null): boolean => {
    const own = context.isOwnDatabase(database);
    if (own === undefined) throw new TableNeeded();
    if (own && database !== null) databases.add(database);
    return own;
  };
  const shown = shownDatabase(statement);
  if (shown !== undefined && !isOwn(shown) && !isSystemDatabase(shown ?? context.schema))
    throw shown === null ? noDatabase() : new ObError('OBS_SQL_UNKNOWN_DATABASE', { database: shown });
  if (!statement.text.includes('.') && statement.word(0) !== 'show' && isOwn(null))
    return { statement, databases: [] };

  const references = tableReferences(statement);
  const others = references.filter(
    reference => !isOwn(reference.database) && !readsSystemTable(reference, statement, context),
  );
  const other = others.find(({ use }) => use !== 'column') ?? others[0];
  if (other === undefined) return { statement, databases: [...databases] };
  const listAt = references[0]?.from ?? 0;
  if (other.use !== 'drop' || statement.word(listAt - 1) !== 'exists')
    throw refusal(other, statement, context);
  const kept = references.filter(reference => !others.includes(reference));
  const names = kept.map(({ from, to }) => statement.source(from, to));
  const verb = statement.tokens.slice(0, listAt).map(token => token.text);
  const text = kept.length === 0 ? '' : `${verb.join(' ')} ${names.join(', ')}`;
  return { statement: new StatementText(text, context), databases: [...databases] };
}

/** Whether the rewriter resolves the reference as a system view or a metadata table. */
function readsSystemTable(
  { database, table, use, from }: TableReference,
  statement: StatementText,
  context: DialectContext,
): boolean {
  if (use === 'column') return isSystemDatabase(database);
  if (use !== 'read') return false;
  const place = (database ?? context.schema)?.toLowerCase();
  // SHOW and DESCRIBE search the tenant's tables. Only a query resolves unqualified system tables.
  const isQuery = /^(select|with|values|)$/.test(statement.word(0));
  if (!isQuery && (database === null || from === 1 || statement.word(0) === 'show')) return false;
  if (place === 'oceanbase') return viewNames.has(table.toLowerCase());
  return (
    (database !== null || isSystemDatabase(context.schema)) && metadataTable(place ?? '', table) !== undefined
  );
}

const noDatabase = (): ObError => new ObError('OBS_SQL_NO_DATABASE');

function refusal(reference: TableReference, statement: StatementText, context: DialectContext): ObError {
  const database = reference.database ?? context.schema;
  if (database === null) return noDatabase();
  const table = `${database}.${reference.table}`;
  if (isSystemDatabase(database) && reference.use !== 'read')
    return new ObError('OBS_SQL_SYSTEM_DATABASE', { database });
  switch (reference.use) {
    case 'create':
      return new ObError('OBS_SQL_UNKNOWN_DATABASE', { database });
    case 'drop':
      return new ObError('OBS_SQL_UNKNOWN_TABLE', { table });
    case 'column':
      return new ObError('OBS_SQL_NO_SUCH_COLUMN', {
        column: statement.source(reference.from, reference.to),
      });
    default:
      return new ObError('OBS_SQL_NO_SUCH_TABLE', { table });
  }
}
