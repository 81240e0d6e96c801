/** Lists the columns the fast path may name, and the values that SQLite compares with each as MySQL does. */
import { isNarrow } from '../../../base/repertoires.ts';
import type { ParameterKind } from '../../parameter-kinds.ts';
import type { ResultType, TableShape } from '../../plan.ts';
import { outputsOfTable } from '../bind/scope.ts';
import { isNumeric } from '../bind/types.ts';
import { reservedWords, wordSet } from '../parse/parser.ts';
import { nameSql } from '../print/fragment.ts';
import { isLenientNumber, isLenientText } from '../print/lenient-columns.ts';
import { differenceOf } from '../schema/collation-warnings.ts';
import type { Output } from '../bind/typed-tree.ts';

/** Without quotes, these words mean something other than a table or a column. */
const keywords = wordSet(`${reservedWords.join(' ')}
  binary current_date current_time current_timestamp current_user delayed distinctrow dual false high_priority
  interval lateral localtime localtimestamp low_priority quick true utc_date utc_time utc_timestamp`);

const isPlainName = (text: string): boolean =>
  /^(?!sql_)[a-z]\w*$/i.test(text) &&
  !keywords.has(text.toLowerCase()) &&
  nameSql({ kind: 'word', text }) === text;

export const anyKind: readonly ParameterKind[] = ['integer', 'double', 'decimal', 'numeral', 'text', 'bytes'];

function comparableKinds(output: Output): readonly ParameterKind[] {
  const { type } = output;
  if (isLenientText(output)) return ['numeral', 'text', 'bytes'];
  if (isLenientNumber(output)) return anyKind.filter(kind => kind !== 'text');
  // The translation converts nothing for any other column without a declared type.
  if (type.kind === 'unknown') return anyKind;
  const { isStoredUnpadded = false, declared = '' } = type.collation ?? {};
  if (isStoredUnpadded || isNarrow(declared) || differenceOf(declared) !== undefined) return [];
  if (type.kind === 'text')
    return /^(default|binary|nocase)$/.test(type.collation?.name ?? 'default') ? ['numeral', 'text'] : [];
  if (!isNumeric(type) || type.name === 'year' || type.name === 'scaled float') return [];
  return ['integer', 'double', 'decimal', 'numeral'];
}

/** By declared name. A column without any kinds may be selected, but not compared or sorted. */
export type PlainColumns = ReadonlyMap<string, readonly ParameterKind[]>;

/** The types of the selected columns, or of all for `*`. The engine knows them, except that of a FLOAT. */
export function floatTypes(shape: TableShape, list: string): readonly ResultType[] | undefined {
  if (!shape.columns.some(({ mysqlType }) => mysqlType?.startsWith('float') === true)) return undefined;
  const all = outputsOfTable(shape).list;
  const selected =
    list === '*' ? all : list.split(',').flatMap(name => all.filter(each => each.name === name.trim()));
  return selected.map(({ type }) => ({
    type: undefined,
    length: undefined,
    nullable: type.nullable,
    isStored: true,
    table: undefined,
    ...(type.name === 'float' && { isSingle: true }),
  }));
}

const columnsByShape = new WeakMap<TableShape, PlainColumns>();

export function plainColumns(shape: TableShape): PlainColumns {
  const known = columnsByShape.get(shape);
  if (known !== undefined) return known;
  const named = outputsOfTable(shape).list.filter(({ name }) => isPlainName(shape.name) && isPlainName(name));
  const columns = new Map(named.map(output => [output.name, comparableKinds(output)]));
  columnsByShape.set(shape, columns);
  return columns;
}
