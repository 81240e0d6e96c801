/**
 * Keeps the indexes of expressions in use. Such an index is defined with SQLite's own functions and without
 * the types of its columns, and SQLite uses it only for the same expression. So a comparison or a sort key is
 * printed as the index has it.
 */
import { ObError } from '../../../base/errors.ts';
import { partsOf } from '../../../base/stored-schema.ts';
import type { TableShape } from '../../plan.ts';
import { Binder } from '../bind/binder.ts';
import { emptyScope } from '../bind/scope.ts';
import { type Call, contains, printed, type Value } from '../bind/typed-tree.ts';
import { isNumeric, unknown } from '../bind/types.ts';
import { type Fragment, textOf } from './fragment.ts';
import { Printer } from './printer.ts';

/** Without comments, quotes around names, qualifiers, parentheses, spaces and letter case. */
const normalised = (sql: string): string =>
  sql.replaceAll(/('[^']*')|\/\*[^]*?\*\/|(?:"[^"]*"|\b[a-z_]\w*)\.|["`\s()]/gi, '$1').toLowerCase();

const expressionsByShape = new WeakMap<TableShape, ReadonlySet<string>>();

function indexedExpressions(shape: TableShape): ReadonlySet<string> {
  const known = expressionsByShape.get(shape);
  if (known !== undefined) return known;
  const texts = shape.keys
    .filter(key => key.columns.some(({ name }) => name === null))
    .flatMap(key => partsOf(shape.attached.find(({ name }) => name === key.index)?.sql ?? '').parts)
    .map(({ text }) => normalised(text.replace(/(\s+COLLATE\s+\w+)?(\s+(ASC|DESC))?\s*$/i, '')));
  expressionsByShape.set(shape, new Set(texts));
  return indexedExpressions(shape);
}

export class ExpressionIndexes {
  readonly #printer: Printer;

  constructor(printer: Printer) {
    this.#printer = printer;
  }

  /** The value as an index has it; null if none does. A DECIMAL fraction is computed exactly instead. */
  find(value: Value): Value | null {
    if (value.kind !== 'call' || this.#printer.isPortable || (isNumeric(value.type) && value.type.scale > 0))
      return null;
    const indexes = [...this.#printer.binder.indexedTables].map(indexedExpressions);
    const sql = indexes.length === 0 ? null : this.#asDefined(value);
    if (sql === null || !indexes.some(expressions => expressions.has(normalised(textOf(sql))))) return null;
    // SQLite's own extraction gives a string or a number.
    const isExtracted = contains(value, ({ type }) => type.kind === 'json') || value.syntax.name === '->>';
    return printed(
      sql,
      isExtracted && !isNumeric(value.type) ? unknown : { ...value.type, collation: undefined },
    );
  }

  #asDefined(call: Call): Fragment | null {
    const isSpecial = ({ kind, type }: Value): boolean =>
      kind === 'query' ||
      kind === 'item' ||
      kind === 'printed' ||
      (type.kind === 'timestamp' && this.#printer.zone !== undefined);
    if (contains(call, isSpecial)) return null;
    const binder = new Binder(this.#printer.binder.statement, {});
    try {
      return new Printer(binder, true).value(binder.value(call.syntax, emptyScope));
    } catch (error) {
      if (error instanceof ObError) return null; // Indexes have only storable expressions.
      throw error;
    }
  }
}
