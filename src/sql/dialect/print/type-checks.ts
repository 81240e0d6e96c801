/**
 * Strict mode in SQLite's own functions, for the values that no statement supplies: those of triggers, generated columns and
 * generated ids. These checks are stored in the schema, so other programs enforce them too.
 */
import { type TypeViolation, typeViolationText } from '../../../base/stored-schema.ts';
import { type ValueType, valueType } from '../../../builtins/values/value-type.ts';
import { type Fragment, quoteName, quoteText, sql } from './fragment.ts';

const integerMax = 2n ** 63n - 1n;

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
      return [[`octet_length(${v}) > ${type.length}`, 'Data too long']];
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

/** In a trigger: `value` as `convert` leaves it, or the error of strict mode. It is computed once. */
export function checkedInTrigger(
  value: Fragment,
  type: ValueType,
  column: string,
  convert: (value: Fragment) => Fragment,
): Fragment {
  const checks = violations('v', type).map(
    ([condition, violation]) => `WHEN ${condition} THEN ${raising(violation, column)} `,
  );
  if (checks.length === 0) return convert(value);
  return sql`(SELECT CASE ${checks.join('')}ELSE ${convert(['v'])} END FROM (SELECT ${value} AS v))`;
}

/** The constraints of a generated column, or of one that generates ids. `storedTable` hides them by their names. */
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
