/**
 * Refuses or warns of the parts of a definition that are not kept, or that other programs cannot evaluate.
 */
import { withoutCollated } from '../../../base/collations.ts';
import { ObError } from '../../../base/errors.ts';
import { callsOf, namesIn } from '../../../base/sqlite-script.ts';
import { storedTable } from '../../../base/stored-schema.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { memberKey } from '../../../builtins/values/coercion.ts';
import { valueType } from '../../../builtins/values/value-type.ts';
import type { TableColumn } from '../../plan.ts';
import type { ColumnDefinition } from './column-definition.ts';
import type { StatementText } from '../lex/statement-text.ts';
import { remedies } from '../differences/refusal.ts';

const keyWord = /^(key|index|unique)$/;

function isKeyComment(statement: StatementText, at: number): boolean {
  if (statement.word(1) !== 'table' || /^(btree|hash)$/.test(statement.word(at - 1))) return true;
  if (statement.symbol(at - 1) !== ')') return false;
  const open = statement.partner(at - 1);
  return keyWord.test(statement.word(open - 1)) || keyWord.test(statement.word(open - 2));
}

/** Reads tokens, because ALTER TABLE is parsed only while it runs. */
export function checkDroppedOptions(statement: StatementText): void {
  if (!/^(table|index|unique)$/.test(statement.word(1))) return;
  for (const [at, { lower }] of statement.tokens.entries()) {
    if (lower === 'zerofill')
      statement.declaresDifference(
        'ZEROFILL pads only some uses of a number',
        'declare the column UNSIGNED, and use LPAD',
      );

    if (/^json_(set|insert)$/.test(lower) && statement.symbol(at + 1) === '(')
      statement.declaresDifference(
        `${lower.toUpperCase()} in a table or a key creates the missing parents of a path`,
        remedies.stored,
      );
    if (lower === 'comment' && statement.tokens[at + 1]?.kind === 'string' && isKeyComment(statement, at))
      statement.warnOnce('OBS_SQL_NOT_KEPT', { what: 'The comment of a key' });
  }
}

/** Whether a check or a generated column of the stored table reads its AUTO_INCREMENT column. */
export function readsId(
  sql: string,
  columns: readonly Pick<TableColumn, 'name' | 'autoIncrement'>[],
): boolean {
  const id = columns.find(({ autoIncrement }) => autoIncrement)?.name.toLowerCase();
  if (id === undefined) return false;
  const table = storedTable('', sql);
  const expressions = [
    ...table.checks.map(check => check.sql),
    ...Object.values(table.columns).flatMap(({ generated }) => generated ?? []),
  ];
  return expressions.some(expression => namesIn(expression).has(id));
}

export const refuseReadingId = (statement: StatementText): void =>
  statement.differs(
    'a check or a generated column may read the AUTO_INCREMENT column',
    'use an AFTER trigger or a view',
  );

/** Refuses an ENUM or a SET with two members that its collation takes for equal. */
export function checkMembers(
  statement: StatementText,
  { name, declared: { type = '', collation } }: ColumnDefinition,
): void {
  const parsed = valueType(type);
  const members = 'members' in parsed && collation !== undefined ? parsed.members : [];
  if (new Set(members.map(member => memberKey(member, collation))).size < members.length)
    statement.differs(`'${name}' may have members that compare equal`, 'give it the collation utf8mb4_bin');
}

export const changesCase = (name: string): boolean => /^(upper|lower|ucase|lcase)$/.test(name);

/** Refuses UPPER and LOWER among the tokens [from, to) of a table's expression. Those of HEX are exact. */
export function checkCaseChanges(statement: StatementText, from: number, to: number): void {
  for (let at = from; at < to; at++)
    if (
      changesCase(statement.word(at)) &&
      statement.symbol(at + 1) === '(' &&
      statement.word(at + 2) !== 'hex'
    )
      statement.declaresDifference(
        `${statement.word(at).toUpperCase()} in a table or a key changes ASCII letters only`,
        'use a column with a _ci collation, or store the value from your statements',
      );
}

/** `sql`: the SQLite text that a view or a trigger stores. */
export function warnOfServerFunction({ tokens, warnings }: StatementText, sql: string): void {
  const calls = callsOf(withoutCollated(sql)).filter(name => name.startsWith(functionPrefix));
  if (calls.length === 0) return;
  const named = tokens.find(
    ({ lower }, at) => tokens[at + 1]?.text === '(' && calls.includes(functionPrefix + lower),
  );
  const what = named ? `MySQL's ${named.lower.toUpperCase()}()` : "MySQL's rules for its values";
  warnings.push(new ObError('OBS_SQL_SERVER_FUNCTION', { what }));
}
