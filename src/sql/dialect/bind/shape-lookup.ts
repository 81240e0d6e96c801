/** Table lookup for translation. If a table is not loaded, the session loads it and translates again. */
import type { TableShape } from '../../plan.ts';

/** Thrown when translation needs these tables. An empty list requests the database's stored name. */
export class TableNeeded extends Error {
  readonly tables: readonly string[];
  constructor(...tables: readonly string[]) {
    super('the shape of a table is needed');
    this.tables = tables;
  }
}

/** Undefined: not loaded; null: there is no such table. Records who was asked for. */
export interface ShapeLookup {
  (name: string): TableShape | null | undefined;
  /** The statement will be stored in the schema, so it should use only SQLite's own functions. */
  readonly portable?: true;
}

export const portableLookup = (shapeOf: ShapeLookup): ShapeLookup =>
  Object.assign(
    (name: string) => {
      const shape = shapeOf(name);
      return shape && { ...shape, portable: true };
    },
    { portable: true } as const,
  );

/** Throws TableNeeded. */
export function knownShape(table: string, shapeOf: ShapeLookup): TableShape | null {
  const shape = shapeOf(table);
  if (shape === undefined) throw new TableNeeded(table);
  return shape;
}

/** Throws TableNeeded for all missing tables at once, because a statement may ask only a few times. */
export function knownShapes(tables: readonly string[], shapeOf: ShapeLookup): readonly (TableShape | null)[] {
  const missing = tables.filter(table => shapeOf(table) === undefined);
  if (missing.length > 0) throw new TableNeeded(...new Set(missing));
  return tables.map(table => knownShape(table, shapeOf));
}
