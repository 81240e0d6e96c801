/**
 * Lists the calls for which SQLite's own functions give MySQL's result. A trigger with any other call uses
 * the server's functions, and a statement does not use an index on one.
 */
import { constantOf, isCall, type Value } from '../bind/typed-tree.ts';
import { hasDate, isExact, isNumeric, type SqlType } from '../bind/types.ts';

const names = (list: string): RegExp => new RegExp(`^(?:${list.trim().split(/\s+/).join('|')})$`);

/** Comparisons report by themselves where they approximate. */
const onAnyValues = names(String.raw`
  [<=>]+ is\s.* isnull between in any\srow all\srows exists case\s.* if ifnull coalesce any_value count min max
  collate binary uuid typed\sliteral now current_\w+ localtime\w* sysdate curdate curtime utc_\w+ sqlite\s.*`);
const onNumbers = names('and or xor not [-+*] negate abs sign sum floor ceil ceiling greatest least nullif');
const onTexts = names('concat concat_ws group_concat like length char_length [lr]?trim replace left hex');
const onDates = names(
  'date year month day dayofmonth hour minute second datediff date_add date_sub date_format unix_timestamp',
);

const isWholeDate = (type: SqlType): boolean => hasDate(type) && type.scale === 0;
const isPositive = (value: Value): boolean => (constantOf(value) ?? 0) > 0;

/** Judges the call alone, and not the calls among its arguments. */
export function isPortableCall(value: Value): boolean {
  if (value.kind !== 'call') return true;
  const { name } = value.syntax;
  const args = value.args.filter(({ kind }) => kind !== 'word' && kind !== 'null');
  const all = (test: (type: SqlType) => boolean): boolean =>
    args.every(({ type }) => type.kind === 'unknown' || test(type));
  if (/^(is (not )?null|count)$/.test(name) || value.operation.isNative === true) return true;
  if (value.type.kind === 'json' || !all(({ kind }) => kind !== 'json')) return false;
  if (onAnyValues.test(name)) return true;
  if (onNumbers.test(name)) return all(isNumeric);
  if (onTexts.test(name)) return all(({ kind }) => kind !== 'double');
  if (onDates.test(name))
    return args.every(({ kind, type }, at) =>
      at === 0
        ? isWholeDate(type) || (name === 'date' && kind === 'string')
        : kind === 'string' || type.kind === 'integer',
    );
  if (isCall(value, 'cast'))
    return value.type.kind === 'text'
      ? all(({ kind }) => kind !== 'double')
      : isExact(value.type) && all(({ kind }) => kind === 'integer');
  if (isCall(value, '%', 'mod', 'div')) return all(isExact) && args.slice(1).every(isPositive);
  return isCall(value, 'substr', 'right') && args.slice(1).every(isPositive);
}
