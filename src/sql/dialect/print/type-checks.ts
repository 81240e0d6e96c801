/**
 * Strict mode in SQLite's own functions, for the values that no statement supplies: those of triggers,
 * generated columns and generated ids. These checks are stored in the schema, so other programs enforce them
 * too.
 */
import { repertoireOf } from '../../../base/repertoires.ts';
import { type TypeViolation, typeViolationText } from '../../../base/stored-schema.ts';
import { dateZeros } from '../../../builtins/values/value-functions.ts';
import { type ValueType, valueType } from '../../../builtins/values/value-type.ts';
import { type Fragment, quoteName, quoteText, sql } from './fragment.ts';

const integerMax = 2n ** 63n - 1n;

/**
 * Extracts the time, with any fraction, from a date or a time with colons, and gives NULL otherwise. SQLite's
 * own functions accept only times of day.
 */
const timeOf = (v: string): string =>
  `CASE WHEN ${v} GLOB '????-??-?? *' THEN iif(time(${v}) NOT NULL, substr(${v}, 12), NULL) WHEN ${v} GLOB '*[^0-9:.-]*' OR abs(CAST(${v} AS INTEGER)) > 838 THEN NULL ` +
  `WHEN ${v} GLOB '[0-9]:[0-5][0-9]:[0-5][0-9]*' THEN '0' || ${v} WHEN ${v} GLOB '*[0-9]:[0-5][0-9]:[0-5][0-9]*' THEN ${v} WHEN ${v} GLOB '*:*' THEN time(${v}) END`;

/** The stored form of a valid TIME, YEAR or SET; undefined for other types. */
function canonical(v: string, type: ValueType): string | undefined {
  if (type.kind === 'year')
    return `iif(CAST(${v} AS INTEGER) BETWEEN 1 AND 99, (${v} + 30) % 100 + 1970, ${v})`;
  if (type.kind === 'time') {
    const padded = `time || iif(instr(time, '.'), '', '.') || '000000'`;
    return `(SELECT substr(${padded}, 1, instr(time, ':') + ${type.digits === 0 ? 5 : 6 + type.digits}) FROM (SELECT ${timeOf(v)} AS time))`;
  }
  if (type.kind !== 'set') return undefined;
  const members = type.members.map((member, at) => {
    const has = `iif(typeof(${v}) = 'integer', ${v} >> ${at} & 1, instr(',' || lower(${v}) || ',', lower(${quoteText(`,${member},`)})))`;
    return `iif(${has}, ${quoteText(`,${member}`)}, '')`;
  });
  return `iif(${v} IS NULL, NULL, substr(${members.join(' || ')}, 2))`;
}

/** The conditions under which the type refuses the value `v`. ENUM has a CHECK of its own. */
function violations(v: string, type: ValueType): (readonly [string, TypeViolation])[] {
  const number = `CAST(${v} AS NUMERIC)`;
  const noNumber = [`${number} <> ${v}`, 'Data truncated'] as const;
  switch (type.kind) {
    case 'integer':
      return [noNumber, [`${number} NOT BETWEEN ${type.min} AND ${type.max}`, 'Out of range value']];
    case 'decimal': {
      const isBeyond = `abs(round(${v}, ${type.scale})) >= 1e${type.precision - type.scale}`;
      return [noNumber, [type.unsigned ? `${isBeyond} OR ${number} < 0` : isBeyond, 'Out of range value']];
    }
    case 'float':
      return [noNumber];
    case 'chars':
      return Number.isFinite(type.length) ? [[`length(rtrim(${v})) > ${type.length}`, 'Data too long']] : [];
    case 'text':
    case 'blob':
      // This avoids octet_length(), which needs SQLite 3.43.
      return [[`length(CAST(${v} AS BLOB)) > ${type.length}`, 'Data too long']];
    case 'bit':
      return [[`typeof(${v}) = 'integer' AND ${v} NOT BETWEEN 0 AND ${type.max}`, 'Data too long']];
    case 'year':
      return [
        noNumber,
        [`${number} NOT BETWEEN 0 AND 99 AND ${number} NOT BETWEEN 1901 AND 2155`, 'Out of range value'],
      ];
    case 'time':
      return [[`${timeOf(v)} IS NULL AND ${v} NOT NULL`, 'Invalid date']];
    case 'set': {
      // The members that occur must account for the whole list.
      const list = `(',' || replace(lower(${v}), ',', ',,') || ',')`;
      const lengths = type.members.map(
        member => `length(${list}) - length(replace(${list}, lower(${quoteText(`,${member},`)}), ''))`,
      );
      const isBeyond = `${v} >> ${type.members.length} <> 0`;
      return [
        [
          `iif(typeof(${v}) = 'integer', ${isBeyond}, ${v} <> '' AND length(${list}) <> ${lengths.join(' + ')})`,
          'Data truncated',
        ],
      ];
    }
    case 'date':
    case 'datetime':
    case 'timestamp':
      return [
        [
          `${v} NOT LIKE '0000-00-00%' AND (date(${v}) IS NULL OR date(substr(${v}, 1, 10)) IS NOT substr(${v}, 1, 10))`,
          'Invalid date',
        ],
      ];
    case 'json':
      return [[`NOT json_valid(CAST(${v} AS TEXT))`, 'Invalid JSON text']];
    default:
      return [];
  }
}

export const raising = (violation: TypeViolation, column: string): string =>
  `RAISE(ABORT, ${quoteText(typeViolationText(violation, column))})`;

/**
 * The conditions for a text that the type lacks. Under IGNORE, the CHECK of an ENUM would only skip the
 * write.
 */
function foreignTexts(v: string, type: ValueType): (readonly [string, TypeViolation])[] {
  if (type.kind === 'enum')
    return [[`${v} COLLATE BINARY NOT IN (${type.members.map(quoteText).join(', ')})`, 'Data truncated']];
  const repertoire = 'characterSet' in type ? repertoireOf(type.characterSet) : undefined;
  return repertoire === undefined ? [] : [[`${v} GLOB '*[^${repertoire}]*'`, 'Data truncated']];
}

/** In a trigger: `value` as `convert` leaves it, or the error of strict mode. It is computed once. */
export function checkedInTrigger(
  value: Fragment,
  type: ValueType,
  column: string,
  convert: (value: Fragment) => Fragment,
): Fragment {
  const checks = [...violations('v', type), ...foreignTexts('v', type)].map(
    ([condition, violation]) => `WHEN ${condition} THEN ${raising(violation, column)} `,
  );
  if (checks.length === 0) return convert(value);
  return sql`(SELECT CASE ${checks.join('')}ELSE ${canonical('v', type) ?? convert(['v'])} END FROM (SELECT ${value} AS v))`;
}

/** `checkedInTrigger` refuses a zero month or day in every mode. */
export const withoutZeroDateInTrigger = (stored: Fragment, refused: number, column: string): Fragment =>
  (refused & dateZeros.wholeDate) === 0
    ? stored
    : sql`(SELECT iif(v LIKE '0000-00-00%', ${raising('Invalid date', column)}, v) FROM (SELECT ${stored} AS v))`;

/** Returns the constraints of a generated or id-generating column. `storedTable` hides them by name. */
export function typeConstraints(column: string, typeText: string, isId: boolean): readonly string[] {
  const [name, type] = [quoteName(column), valueType(typeText)];
  const idChecks =
    type.kind === 'integer' && type.max < integerMax
      ? [[`${name} > ${type.max}`, 'Out of range value'] as const]
      : [];
  return (isId ? idChecks : violations(name, type)).map(
    ([condition, violation]) =>
      `CONSTRAINT ${quoteName(typeViolationText(violation, column))} CHECK (NOT (${condition}))`,
  );
}
