/** Refuses or warns where a table's text would compare differently than in MySQL. */
import { describeCollation, usualCollation } from '../../../base/collations.ts';
import { ObError } from '../../../base/errors.ts';
import type { TableDefinition } from './create-table.ts';
import type { StatementText } from '../lex/statement-text.ts';
import { remedies } from '../differences/refusal.ts';

export function differenceOf(collation: string): string | undefined {
  const { isApproximate, weights } = describeCollation(collation);
  if (!isApproximate) return undefined;
  if (weights === undefined) return `${collation} compares and sorts as bytes`;
  const nearest = weights === 'uca900' ? 'utf8mb4_0900_ai_ci' : 'utf8mb4_0900_as_ci';
  return `${collation} compares as ${nearest} does`;
}

function checkDeclared(statement: StatementText, collation: string): void {
  const isWide = /^(utf16|utf32|ucs2)/.test(collation);
  const what = isWide ? `${collation} holds the bytes of UTF-8` : differenceOf(collation);
  if (what !== undefined) statement.declaresDifference(what, remedies.collation);
}

export function checkNamedCollations(statement: StatementText): void {
  const { tokens } = statement;
  for (const [at, token] of tokens.entries()) {
    const name =
      token.lower === 'collate' ? tokens[tokens[at + 1]?.text === '=' ? at + 2 : at + 1] : undefined;
    if (name !== undefined) checkDeclared(statement, name.text.toLowerCase());
  }
}

const defaultCollations: ReadonlyMap<string, string> = new Map([
  ['binary', 'utf8mb4_0900_bin'],
  ['latin1', 'latin1_swedish_ci'],
  ['utf8', 'utf8mb3_general_ci'],
]);

/** The collation of a character set that is named without one. Undefined if the table's applies. */
export function collationOfCharacterSet(
  statement: StatementText,
  written: string | undefined,
): string | undefined {
  const name = written?.toLowerCase();
  if (name === 'utf8mb4')
    return statement.tenantCollation?.startsWith(name) === false ? usualCollation : statement.tenantCollation;
  if (name === undefined || name === 'default' || !/^\w+$/.test(name)) return undefined;
  const collation = defaultCollations.get(name) ?? `${name}_general_ci`;
  checkDeclared(statement, collation);
  return collation;
}

/** MySQL's default collation ignores case, so a text column without any collation differs from it. */
export function warnOfBinaryDefault({ warnings }: StatementText, { columns }: TableDefinition): void {
  const column = columns.find(
    ({ collation, declared }) =>
      collation === null &&
      declared.collation === undefined &&
      /^(\w*char|\w*text)\b/.test(declared.type ?? ''),
  );
  if (column === undefined) return;
  warnings.push(new ObError('OBS_SQL_COLLATION_BINARY', { column: column.name }));
}
