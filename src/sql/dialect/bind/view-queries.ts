/**
 * Gives the query of a view as it was declared. A statement reads that in the view's place, so the view has
 * MySQL's functions and the session's time zone. SQLite's copy serves triggers and other programs.
 */
import { ObError } from '../../../base/errors.ts';
import { declarationOf, splitSource } from '../../../base/stored-schema.ts';
import type { TableShape } from '../../plan.ts';
import { defaultMode } from '../lex/portable-text.ts';
import { StatementText } from '../lex/statement-text.ts';
import { Parser } from '../parse/parser.ts';
import { parseStatement } from '../parse/statements.ts';
import type { Name, Query } from '../parse/tree.ts';
import { quoteName } from '../print/fragment.ts';
import { lower } from './scope.ts';
import { knownShapes, type ShapeLookup } from './shape-lookup.ts';

interface ViewQuery {
  readonly query: Query;
  /** The view's column list. It is empty without one. */
  readonly columns: readonly Name[];
  readonly tables: readonly string[];
  /** MySQL's name of the collation of its literals. */
  readonly collation: string | undefined;
}

/** The MySQL text after a view's name. Undefined for a view that only SQLite's text describes. */
export const viewSource = ({ name, sql }: Pick<TableShape, 'name' | 'sql'>): string | undefined =>
  splitSource(sql.slice(`CREATE VIEW ${quoteName(name)} `.length)).text;

function parseView(text: string, collation: string | undefined): ViewQuery | undefined {
  try {
    const parser = new Parser(new StatementText(text, defaultMode));
    const columns =
      parser.symbol() === '('
        ? parser.parenthesisedList((): Name => ({ kind: 'quoted', text: parser.name() }))
        : [];
    parser.expect('as');
    const statement = parseStatement(parser);
    const tables = parser.tables.filter(({ name }) => !parser.commonTables.has(lower(name)));
    return statement.kind === 'query'
      ? { query: statement.query, columns, collation, tables: tables.map(({ name }) => name.text) }
      : undefined;
  } catch (error) {
    if (error instanceof ObError) return undefined; // A stored view may have text that the parser refuses.
    throw error;
  }
}

const queriesByShape = new WeakMap<TableShape, ViewQuery | undefined>();

/** Undefined for a table, and for a view that is left to SQLite, as one is that cannot run. */
export function viewQueryOf(shape: TableShape | null): ViewQuery | undefined {
  if (shape?.view !== true || shape.portable === true || shape.columns.length === 0) return undefined;
  if (!queriesByShape.has(shape)) {
    const text = viewSource(shape);
    queriesByShape.set(
      shape,
      text === undefined ? undefined : parseView(text, declarationOf(shape.sql).collation),
    );
  }
  return queriesByShape.get(shape);
}

/** Loads the tables, and those below the views among them, with one request for each level of views. */
export function loadWithViewTables(tables: readonly string[], shapeOf: ShapeLookup): void {
  const seen = new Set<string>();
  for (let level = tables; level.length > 0;) {
    for (const name of level) seen.add(name);
    const below = knownShapes(level, shapeOf).flatMap(shape => viewQueryOf(shape)?.tables ?? []);
    level = [...new Set(below)].filter(name => !seen.has(name));
  }
}
