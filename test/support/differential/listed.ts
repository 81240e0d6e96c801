/**
 * The differences from MySQL that docs/reference/mysql.md lists, as far as the generated statements meet
 * them.
 */
import type { Difference } from './comparison.ts';

const hasInnerQuery = (sql: string): boolean => sql.includes('(SELECT ');
const mayUseTemporaryTable = (sql: string): boolean =>
  hasInnerQuery(sql) || /\b(DISTINCT|GROUP BY|OVER|UNION|EXCEPT|INTERSECT)\b/.test(sql);

/** The protocol's codes of the integer types, and of TEXT, VARCHAR and CHAR. */
const typeFamilies = [
  [1, 2, 3, 8, 9],
  [252, 253, 254],
];

const withoutZeros = (rows: unknown): string =>
  JSON.stringify(rows).replaceAll(/(\.\d*?[1-9])0+"|\.0+"/g, '$1"');

const listed: Readonly<Record<string, (difference: Difference) => boolean>> = {
  'a DECIMAL has 15 significant digits': ({ kind, ours }) =>
    kind === 'refused' && /significant digits/.test(String(ours)),
  'an UPDATE with a subquery cannot read a column that it has assigned': ({ kind, sql, ours }) =>
    kind === 'refused' && sql.startsWith('UPDATE t SET i = ') && /after its assignment/.test(String(ours)),
  'a write has no condition on literals alone that may be invalid': ({ kind, ours }) =>
    kind === 'refused' && /on literals alone/.test(String(ours)),
  'a DECIMAL is written with the scale of its type': ({ kind, sql, mysql, ours }) =>
    kind === 'values' && sql.includes('CASE ') && withoutZeros(mysql) === withoutZeros(ours),
  'a write fails only over the rows that it examines, and may read the changed table': ({
    kind,
    sql,
    mysql,
  }) => kind === 'accepted' && !/^(SELECT|WITH)/.test(sql) && /^(1292|1365|3156|1093) /.test(String(mysql)),
  'the length of a date or time counts characters': ({ kind, mysql, ours }) =>
    kind === 'length' && mysql === 4 * Number(ours) && Number(ours) <= 26,
  'a temporary table of MySQL drops key flags, and changes the width of an integer or a text': ({
    kind,
    sql,
    mysql,
    ours,
  }) =>
    mayUseTemporaryTable(sql) &&
    ((/ key$|^auto/.test(kind) && mysql === false) ||
      (kind === 'decimals' && mysql === 0 && ours === 31) ||
      (kind === 'type' &&
        typeFamilies.some(family => [mysql, ours].every(code => family.includes(Number(code)))))),
  'merging a subquery changes lengths and nullability in MySQL': ({ kind, sql }) =>
    hasInnerQuery(sql) && (kind === 'length' || kind === 'not null'),
};

/** What the manual says of the difference; undefined if it says nothing. */
export const listedAs = (difference: Difference): string | undefined =>
  Object.keys(listed).find(name => listed[name]?.(difference));
