/**
 * The expressions of a table's checks, generated columns and keys. SQLite computes them with its own
 * functions, so that other programs can read the file. Those of a check or a generated column are translated
 * for the types of the table's columns. Those of a key are not, because statements must repeat their text.
 */
import { allWeights, type Weights } from '../../../base/collations.ts';
import { ObError } from '../../../base/errors.ts';
import { withSource } from '../../../base/stored-schema.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import type { TableColumn } from '../../plan.ts';
import { Binder, type BindOptions } from '../bind/binder.ts';
import { outputsOfTable, sourceOf } from '../bind/scope.ts';
import { contains, isCall, type Outputs, type Value, wordOf } from '../bind/typed-tree.ts';
import { hasDate, isNumeric, precisionOf, text as textType } from '../bind/types.ts';
import { defaultMode } from '../lex/portable-text.ts';
import { StatementText } from '../lex/statement-text.ts';
import { parseExpression } from '../parse/expressions.ts';
import { Parser } from '../parse/parser.ts';
import { storing, type TypedColumn } from '../print/column-values.ts';
import { asText } from '../print/conversions.ts';
import { portableDigits } from '../print/decimals.ts';
import { bare, type Fragment, infix, rank, textOf } from '../print/fragment.ts';
import { Printer } from '../print/printer.ts';
import { inParentheses } from '../session/show-create.ts';
import type { ColumnDefinition } from './column-definition.ts';
import type { CollatedColumns } from './indexes.ts';

interface BoundExpression {
  readonly value: Value;
  readonly printer: Printer;
}

/**
 * Binds the parenthesised SQLite text that a table stores, from its MySQL text. Without `options.shapeOf`,
 * the printer uses SQLite's functions. Undefined if this dialect cannot read the text.
 */
export function bindStored(
  stored: string,
  outputs: Outputs,
  options: BindOptions = { definesTable: true },
): BoundExpression | undefined {
  try {
    const binder = new Binder(new StatementText(inParentheses(stored), defaultMode), options);
    const parser = new Parser(binder.statement);
    const expression = parseExpression(parser);
    parser.expectEnd();
    const value = binder.value(expression, { outer: null, sources: [sourceOf(null, outputs)] });
    return { value, printer: new Printer(binder, options.shapeOf === undefined) };
  } catch (error) {
    if (error instanceof ObError) return undefined; // The table is one of SQLite's dialect.
    throw error;
  }
}

/** Whether the value is one of this dialect: every column in it is declared, and no function is SQLite's. */
export const isDeclared = (value: Value): boolean =>
  !contains(value, each =>
    each.kind === 'column'
      ? each.field?.output.origin?.typed.strict !== true
      : each.kind === 'call' && (each.operation.isNative === true || /^(sqlite .*)?$/.test(each.syntax.name)),
  );

/**
 * Whether SQLite gives MySQL's result for all values. `isTranslated`: its text was made for the columns'
 * types, and so rounds decimals, which a double holds up to 15 digits.
 */
export function isAlwaysExact(value: Value, isTranslated = false): boolean {
  if (value.kind !== 'call') return true;
  const args = value.args.filter(({ kind }) => kind !== 'null');
  if (isCall(value, 'is null', 'is not null', 'json_valid')) return args.every(({ kind }) => kind !== 'call');
  const compares = isCall(value, '=', '<>', '<', '<=', '>', '>=', '<=>', 'between', 'in');
  const [{ type: first }] = value.args;
  const fits = ({ type }: Value): boolean =>
    compares && hasDate(first)
      ? type.kind === first.kind && type.length === first.length
      : compares || isCall(value, 'and', 'or', 'not')
        ? isNumeric(type) && type.name !== 'year'
        : isCall(value, '+', '-', '*', 'negate') &&
          value.type.unsigned !== true &&
          (type.kind === 'integer' || (isTranslated && type.kind === 'decimal')) &&
          (value.type.kind === 'integer' || precisionOf(value.type) <= 15);
  return args.length > 0 && args.every(arg => fits(arg) && isAlwaysExact(arg, isTranslated));
}

function outputsOfDefinitions(definitions: readonly ColumnDefinition[]): Outputs {
  const columns = definitions.map(
    ({ name, type, declared, collation }): TableColumn => ({
      name,
      declaredType: type,
      notNull: false,
      defaultSql: null,
      autoIncrement: false,
      generated: false,
      caseless: collation === 'NOCASE',
      bytewise: collation !== 'NOCASE' && declared.collation !== undefined,
      ...(declared.type !== undefined && { mysqlType: declared.type }),
    }),
  );
  return outputsOfColumns(columns);
}

const outputsOfColumns = (columns: readonly TableColumn[]): Outputs =>
  outputsOfTable({
    name: '',
    view: false,
    portable: true,
    sql: '',
    columns,
    primaryKey: [],
    keys: [],
    attached: [],
    foreignKeys: [],
    referencedBy: [],
  });

/** SQLite converts a generated value only by the column's affinity. */
function generatedValue({ value, printer }: BoundExpression, column: TypedColumn): Fragment {
  const { type } = column;
  if (isCall(value, 'json_extract', '->') && value.args.length === 2 && type.kind !== 'decimal') {
    // SQLite's `->>` gives a number, also for `true`.
    const operator = /^(chars|text|json)$/.test(type.kind) ? '->' : '->>';
    return infix(printer.value(value.args[0]), operator, printer.value(value.args[1]), rank.concatenation);
  }
  if (type.kind === 'chars' || type.kind === 'text') return asText(printer, value);
  const given = printer.value(value);
  if (type.kind === 'decimal' || type.kind === 'integer') {
    const scale = type.kind === 'decimal' ? type.scale : 0;
    return value.type.kind === 'integer' ? given : portableDigits('round', given, scale, value.type.scale);
  }
  const isOtherDate = 'digits' in type && value.type.kind !== type.kind;
  return isOtherDate ? storing(given, { ...column, adjusts: true }) : given;
}

export function retranslated(stored: string, outputs: Outputs, column?: TypedColumn): string {
  const bound = bindStored(stored, outputs);
  if (bound === undefined || !isDeclared(bound.value) || column?.strict === false) return stored;
  if (column === undefined && isAlwaysExact(bound.value)) return stored;
  const sql = textOf(bare(column ? generatedValue(bound, column) : bound.printer.value(bound.value)));
  const text = inParentheses(stored).slice(1, -1);
  return sql.includes(functionPrefix) ? stored : `(${withSource(text, sql)})`;
}

/**
 * Returns a function that translates a CHECK or GENERATED clause again, for the types of these columns and of
 * the `others` that the table has already. It leaves any other clause as it is.
 */
export function clausesFor(
  columns: readonly ColumnDefinition[],
  others: readonly TableColumn[] = [],
): (clause: string, column?: string) => string {
  const list = [...outputsOfColumns(others).list, ...outputsOfDefinitions(columns).list];
  const outputs = { isComplete: true, list };
  return (clause, column) => {
    const head = column === undefined ? /^(CHECK )(\(.*\))$/s : /^(GENERATED ALWAYS AS )(\(.*\))/s;
    const typed = list.find(({ name }) => name === column)?.origin?.typed;
    return clause.replace(head, (_, words: string, sql: string) => words + retranslated(sql, outputs, typed));
  };
}

/** The expression of a key's part, without its direction. Undefined for a column. */
export const expressionOfPart = (part: string): string | undefined => /^(\(.*\))(?: DESC)?$/s.exec(part)?.[1];

/** The weights by which MySQL compares the values of a key's expression. */
export function weightsOfExpression(stored: string, columns: CollatedColumns): Weights | undefined {
  const list = [...columns].flatMap(([name, collation]) =>
    allWeights
      .filter(weights => weights === collation)
      .map(weights => ({ name, type: textType(Number.NaN, { name: weights, origin: 'column' }) })),
  );
  const value = bindStored(stored, { list, isComplete: false })?.value;
  if (value !== undefined && isCall(value, 'cast') && /^n?char/.test(wordOf(value.args[1]))) return 'uca900';
  return allWeights.find(weights => weights === value?.type.collation?.name);
}
