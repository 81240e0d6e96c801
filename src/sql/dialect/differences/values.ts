/**
 * The rules of `ob_refuse_differences` for expressions. They judge by types, so a statement is refused before
 * it runs. Call them only if the setting is on. Each throws OBS_SQL_DIFFERENCE_REFUSED.
 */
import { padsBytes } from '../../../base/collations.ts';
import { exactComparison } from '../../../builtins/values/condition-functions.ts';
import type { TableShape } from '../../plan.ts';
import { outputsOfTable } from '../bind/scope.ts';
import { contains, isCall, isDouble, isPlaceholder, type Output, type Value } from '../bind/typed-tree.ts';
import { type Collation, isExact, isNumeric, isTextual, type SqlType } from '../bind/types.ts';
import { differenceOf } from '../schema/collation-warnings.ts';
import { refusal, remedies } from './refusal.ts';

const ignoresValues = /^(is null|isnull|is not null|count|exists)$/;
const appliesCollation = /^(like|regexp.*|match against|instr|locate|position|find_in_set|min|max)$/;
/** In a stored definition, these neither end at a zero byte nor read a text as a date. */
const takesWholeTexts =
  /^([<=>]+|between|in|any row|all rows|case .*|if|ifnull|coalesce|concat|group_concat|collate|min|max)$/;

export function checkCollation(collation: Collation | undefined): void {
  if (collation?.declared === undefined) return;
  const what =
    collation.name === 'default'
      ? 'a column with no collation compares as bytes but ignores case in patterns'
      : collation.name === 'nocase'
        ? 'this collation ignores the case of ASCII letters only'
        : padsBytes(collation.declared) && collation.pads !== true
          ? `${collation.declared} heeds trailing spaces until the table is rebuilt`
          : differenceOf(collation.declared);
  if (what !== undefined) throw refusal(what, remedies.collation);
}

function outputsOf(value: Value): readonly Output[] {
  if (value.kind === 'row') return value.values.flatMap(outputsOf);
  if (value.kind === 'item') return outputsOf(value.value);
  if (value.kind === 'query') return value.query.body.outputs.list;
  return value.kind === 'column' && value.field !== undefined ? [value.field.output] : [];
}

function checkOutput({ name, type, origin }: Output): void {
  if (origin !== undefined && type.kind === 'unknown')
    throw refusal(
      `'${name}' has no MySQL type and follows SQLite's rules`,
      origin.shape.view ? "query the view's tables" : 'declare it with ALTER TABLE … MODIFY',
    );
}

function checkDeclared(value: Value): void {
  for (const output of outputsOf(value)) checkOutput(output);
}

/** Checks a column that is written. A unique key compares all of its columns. */
export function checkDestination(shape: TableShape, column: string): void {
  const isWritten = ({ name }: { name: string | null }): boolean =>
    name?.toLowerCase() === column.toLowerCase();
  const compared = shape.keys.flatMap(({ unique, columns }) =>
    unique && columns.some(isWritten) ? columns : [],
  );
  for (const output of outputsOfTable(shape).list) {
    if (isWritten(output)) checkOutput(output);
    if (compared.some(({ name }) => name === output.name)) checkCollation(output.type.collation);
  }
}

function checkTexts(values: readonly Value[]): void {
  if (values.some(({ type }) => type.collation?.origin === 'clause' || type.kind === 'binary')) return;
  for (const { type } of values) checkCollation(type.collation);
}

/** Checks a value that rows are sorted or grouped by. */
export function checkKey(value: Value): void {
  checkDeclared(value);
  checkTexts([value]);
}

const mayBeLarge = (value: Value): boolean =>
  value.type.kind === 'integer' &&
  (value.kind === 'number' ? !Number.isSafeInteger(Number(value.text)) : value.type.length >= 16);

export function checkComparison(operands: readonly Value[]): void {
  for (const value of operands) checkDeclared(value);
  if (operands.some(value => contains(value, ({ type }) => type.name === 'float')))
    throw refusal(
      'a FLOAT is compared with the digits of a DOUBLE',
      'declare the column as DOUBLE or DECIMAL',
    );
  if (
    operands.some(mayBeLarge) &&
    operands.some(({ kind, type }) => type.kind === 'text' && kind !== 'string')
  )
    throw refusal(exactComparison.what, 'compare it with a string, or CAST it to a number');
  if (!operands.some(({ type }) => isNumeric(type))) checkTexts(operands);
}

export function checkRounding(value: Value, isStored: boolean): void {
  const mayDiffer = isStored
    ? isNumeric(value.type) && !isExact(value.type)
    : value.type.kind === 'number' &&
      !isDouble(value) &&
      // Drivers bind whole numbers as doubles too, so a parameter alone is no reason.
      contains(
        value,
        each => each.kind === 'variable' || each.type.kind === 'decimal' || isCall(each, '/'),
      ) &&
      contains(value, each => isPlaceholder(each) && each.type.kind === 'number');
  if (mayDiffer)
    throw refusal(
      'half of this DOUBLE is rounded away from zero',
      isStored ? remedies.stored : 'CAST it to DOUBLE or DECIMAL',
    );
}

function typesInRow(value: Value): readonly SqlType[] {
  const parts = value.kind === 'row' ? value.values : value.kind === 'query' ? outputsOf(value) : [value];
  return parts.map(({ type }) => type);
}

function checkRows(args: readonly Value[]): void {
  const rows = args.map(typesInRow);
  const has = (at: number, test: (type: SqlType) => boolean): boolean =>
    rows.some(row => row.slice(at, at + 1).some(test));
  const isText = (type: SqlType): boolean => isTextual(type) || type.holds === 'text';
  if (rows[0]?.some((_, at) => has(at, isNumeric) && has(at, isText)) === true)
    throw refusal(
      'ALL, ANY and IN always compare a text with a number as a number',
      'CAST both sides to one type',
    );
}

function storedDifference(name: string, args: readonly Value[], result: SqlType): string | undefined {
  if (result.kind === 'json' || args.some(({ type }) => type.kind === 'json'))
    return "follows SQLite's rules for JSON";
  if (
    /^([-+*%]|mod|div|sum|avg)$/.test(name) &&
    [result, ...args.map(({ type }) => type)].some(type => type.kind === 'decimal' && type.scale > 0)
  )
    return 'computes decimals in floating point';
  if (!takesWholeTexts.test(name) && args.some(({ kind, type }) => type.kind === 'text' && kind !== 'string'))
    return 'may end a text at a zero byte, or misread it as a date';
  if (/^[<=>]|^between$/.test(name) && name !== '=' && args.some(({ type }) => type.kind === 'time'))
    return 'compares a time as text';
  return undefined;
}

export function checkCall(name: string, args: readonly Value[], result: SqlType, isStored: boolean): void {
  const [first] = args;
  if (ignoresValues.test(name) || first === undefined) return;
  for (const value of args) checkDeclared(value);
  if (appliesCollation.test(name)) checkTexts(args);
  if (name === 'round') checkRounding(first, isStored);
  if (name === 'any row' || name === 'all rows') checkRows(args.toSpliced(1, 1));
  if (name === 'in' && first.kind === 'row') checkRows(args);
  const difference = isStored ? storedDifference(name, args, result) : undefined;
  if (difference !== undefined)
    throw refusal(`${name.toUpperCase()} in a stored definition ${difference}`, remedies.stored);
}
