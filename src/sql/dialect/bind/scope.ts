/** Resolves the names in a clause: to its query's columns or select items, or those of enclosing queries. */
import type { TableShape } from '../../plan.ts';
import type { Name } from '../parse/tree.ts';
import { typedColumns } from '../print/column-values.ts';
import { type Fragment, nameSql, quoteName } from '../print/fragment.ts';
import type { ColumnValue, Field, Output, Outputs, Source, Value } from './typed-tree.ts';
import { columnType, orNull } from './types.ts';

export interface Scope {
  readonly outer: Scope | null;
  readonly sources: readonly Source[];
  /** The columns that USING or NATURAL has merged into another table's. */
  readonly merged?: readonly Field[];
  /** This map and the next two are keyed by lower-case name. */
  readonly commonTables?: ReadonlyMap<string, Outputs>;
  /** A name resolves to these select items only if no column has it. */
  readonly items?: ReadonlyMap<string, Value> | undefined;
  /** A name resolves to these select items even if a column has it. */
  readonly hidingItems?: ReadonlyMap<string, Value> | undefined;
  /** In the SET of a write: the value that an earlier assignment has given a column. */
  readonly assigned?: (field: Field, isInSubquery: boolean) => Value | undefined;
  /** In an upsert: the row that could not be inserted, and the names that its alias gives its columns. */
  readonly newRow?: {
    readonly source: Source;
    readonly renamed: ReadonlyMap<string, string>;
    /** The SQLite text of the values that a BEFORE INSERT trigger gives its columns. */
    readonly assigned: ReadonlyMap<string, Fragment>;
  };
}

export const emptyScope: Scope = { outer: null, sources: [] };
export const unknownOutputs: Outputs = { list: [], isComplete: false };

export const lower = ({ text }: Pick<Name, 'text'>): string => text.toLowerCase();

export const sourceOf = (name: Name | null, outputs: Outputs, shape: TableShape | null = null): Source => ({
  name,
  shape,
  outputs,
  isOptional: false,
});

const outputsByShape = new WeakMap<TableShape, Outputs>();

export function outputsOfTable(shape: TableShape | null): Outputs {
  if (shape === null) return unknownOutputs;
  const known = outputsByShape.get(shape);
  if (known !== undefined) return known;
  const list = [...typedColumns(shape).values()].map(typed => ({
    name: typed.column.name,
    type: columnType(typed, shape.view),
    origin: { shape, typed },
  }));
  outputsByShape.set(shape, { list, isComplete: true });
  return outputsOfTable(shape);
}

const outputsByName = new WeakMap<Outputs, ReadonlyMap<string, Output>>();

export function fieldOf(source: Source, name: string): Field | undefined {
  let outputs = outputsByName.get(source.outputs);
  if (outputs === undefined) {
    outputs = new Map(source.outputs.list.toReversed().map(output => [output.name.toLowerCase(), output]));
    outputsByName.set(source.outputs, outputs);
  }
  const output = outputs.get(name);
  return output && { source, output };
}

const isSameField = (a: Field, b: Field): boolean => a.source === b.source && a.output === b.output;

/** The columns of the scope's own tables that have the name. `table` and `name` are in lower case. */
export function fieldsNamed(
  { sources, merged = [] }: Scope,
  table: string | undefined,
  name: string,
): Field[] {
  const fields: Field[] = [];
  for (const source of sources) {
    const field =
      table === undefined || table === source.name?.text.toLowerCase() ? fieldOf(source, name) : undefined;
    if (field !== undefined && (table !== undefined || !merged.some(other => isSameField(field, other))))
      fields.push(field);
  }
  return fields;
}

/** Without `sql`, the column is qualified by its table. */
export function columnValue(field: Field, sql?: string): ColumnValue {
  const { source, output } = field;
  return {
    kind: 'column',
    type: orNull(output.type, source.isOptional),
    sql: sql ?? `${source.name === null ? '' : `${nameSql(source.name)}.`}${quoteName(output.name)}`,
    field,
    // The untyped column of a view is taken for a stored one: a computed number is cast in the view.
    isStored: output.origin !== undefined && (!output.origin.shape.view || output.type.kind === 'unknown'),
  };
}
