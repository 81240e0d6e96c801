/** The differences from MySQL that docs/sql-compatibility.md lists, as far as the generated statements meet them. */
import type { Difference } from './comparison.ts';

/** MySQL may keep the rows of such a statement in a temporary table, or merge one query into another. */
const dependsOnPlan = (sql: string): boolean =>
  /\b(DISTINCT|GROUP BY|OVER|UNION|EXCEPT|INTERSECT|WITH|USING)\b|\(SELECT /.test(sql);

const withoutZeros = (rows: unknown): string =>
  JSON.stringify(rows).replaceAll(/(\.\d*?[1-9])0+"|\.0+"/g, '$1"');

const listed: Readonly<Record<string, (difference: Difference) => boolean>> = {
  'a DECIMAL has 15 significant digits': ({ kind, warnings, ours }) =>
    (kind === 'values' && warnings.some(warning => warning.startsWith('1265'))) ||
    (kind === 'refused' && /significant digits/.test(String(ours))),
  'a DECIMAL is written with the scale of its type': ({ kind, mysql, ours }) =>
    kind === 'values' && withoutZeros(mysql) === withoutZeros(ours),
  'a condition of a write only converts what is no number or date, and may read the changed table': ({
    kind,
    sql,
    mysql,
  }) => kind === 'accepted' && !/^(SELECT|WITH)/.test(sql) && /^(1292|1365|1093) /.test(String(mysql)),
  'an overflow is found in a selected value only': ({ kind, mysql }) =>
    kind === 'accepted' && String(mysql).startsWith('1690 '),
  'the length of a date or time counts characters': ({ kind, mysql, ours }) =>
    kind === 'length' && mysql === 4 * Number(ours) && Number(ours) <= 26,
  'metadata does not depend on the plan': ({ kind, sql }) =>
    !/^(values|accepted|refused|name)$/.test(kind) && dependsOnPlan(sql),
};

/** What the manual says of the difference; undefined if it says nothing. */
export const listedAs = (difference: Difference): string | undefined =>
  Object.keys(listed).find(name => listed[name]?.(difference));
