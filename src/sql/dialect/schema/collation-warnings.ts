/** Warns where a table's text will compare differently than in MySQL. */
import { exactWeightsOf, weightsOf } from '../../../base/collations.ts';
import { ObError } from '../../../base/errors.ts';
import type { TableDefinition } from './create-table.ts';
import type { StatementText } from '../lex/statement-text.ts';
import { refusal, remedies } from '../differences/refusal.ts';

export function differenceOf(collation: string): string | undefined {
  if (collation === 'utf8mb4_bin')
    return 'utf8mb4_bin heeds trailing spaces, and LIKE ignores case in a column that only inherits it';
  if (/_(bin|cs)$/.test(collation) && !collation.includes('_0900_'))
    return `${collation} heeds trailing spaces`;
  if (!collation.endsWith('_ci') || exactWeightsOf(collation) !== undefined) return undefined;
  const nearest = weightsOf(collation) === 'uca900' ? 'utf8mb4_0900_ai_ci' : 'utf8mb4_0900_as_ci';
  return `${collation} compares as ${nearest} does`;
}

export function warnOfNamedCollations(statement: StatementText): void {
  const { tokens } = statement;
  const differences = tokens.flatMap((token, at) => {
    const name =
      token.lower === 'collate' ? tokens[tokens[at + 1]?.text === '=' ? at + 2 : at + 1] : undefined;
    return (name && differenceOf(name.text.toLowerCase())) ?? [];
  });
  for (const what of differences) statement.differs(what, remedies.collation);
}

/** MySQL's default collation ignores case, so a text column without any collation differs from it. */
export function warnOfBinaryDefault(
  { warnings, refusesDifferences }: StatementText,
  { columns }: TableDefinition,
): void {
  const column = columns.find(
    ({ collation, declared }) =>
      collation === null &&
      declared.collation === undefined &&
      /^(\w*char|\w*text)\b/.test(declared.type ?? ''),
  );
  if (column === undefined) return;
  if (refusesDifferences)
    throw refusal(`'${column.name}' has no collation and compares as bytes`, remedies.collation);
  warnings.push(new ObError('OBS_SQL_COLLATION_BINARY', { column: column.name }));
}
