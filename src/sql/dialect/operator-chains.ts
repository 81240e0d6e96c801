/** Splits an arithmetic expression into its values and operators, and knows MySQL's precedence of those. */
import { readValue } from './operands.ts';
import type { StatementText } from './lex/statement-text.ts';

type Range = readonly [from: number, to: number];

export interface Chain {
  /** with their signs */
  readonly values: readonly Range[];
  /** MOD as `%` */
  readonly operators: readonly string[];
}

const precedence: ReadonlyMap<string, number> = new Map(
  ['|', '&', '<< >>', '+ -', '* / % div', '^'].flatMap((level, rank) =>
    level.split(' ').map(operator => [operator, rank] as const),
  ),
);
export const rankOf = (operator: string): number => precedence.get(operator) ?? 0;

export function afterSigns(statement: StatementText, from: number): number {
  let at = from;
  while (/^[-+~]$/.test(statement.symbol(at))) at++;
  return at;
}

export function readChain(statement: StatementText, from: number, to: number): Chain | null {
  const [values, operators]: [Range[], string[]] = [[], []];
  for (let at = from; ; ) {
    let end = readValue(statement, afterSigns(statement, at), to)?.end;
    if (end === undefined || end > to) return null;
    if (end < to && statement.symbol(end).startsWith('->')) end += 2;
    values.push([at, end]);
    if (end >= to) return { values, operators };
    const operator = statement.word(end) === 'mod' ? '%' : statement.symbol(end) || statement.word(end);
    if (!precedence.has(operator)) return null;
    operators.push(operator);
    at = end + 1;
  }
}
