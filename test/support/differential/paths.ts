/**
 * Runs one statement on every path of the dialect: fast or translated, and with literals, parameters or
 * variables.
 */
import type { Cell } from '../../../src/base/cell.ts';
import { ObError } from '../../../src/base/errors.ts';
import type { ClientParameters } from '../../../src/sql/plan-parameters.ts';
import { statementError } from '../../../src/tenant/sqlite-errors.ts';
import type { DialectSession } from '../dialect-session.ts';
import { isShortSeed, statementOf } from './statements.ts';

/** The first alternatives match what cannot be a parameter, and the group matches any other literal. */
const literals =
  /(?:->>?|\b(?:DATE|TIME|TIMESTAMP|SEPARATOR) )'[^']*'|DECIMAL\(14,3\)|SC, 2$|1 PRECEDING|IS (?:NOT )?NULL|('[^']*'|-?\b\d[\d.e]*|NULL\b)/g;

function cellOf(literal: string, before: string): Cell {
  if (literal === 'NULL') return null;
  // An integer column rounds half of a DOUBLE differently, so this one is sent as a DECIMAL's text.
  if (/\.50?$/.test(literal) && /(SET|UPDATE) (\w\.)?[ikbn] = $/.test(before)) return literal;
  return literal.startsWith("'") ? literal.slice(1, -1) : Number(literal);
}

interface Path {
  readonly sql: string;
  readonly parameters: ClientParameters;
  readonly variables?: readonly Cell[];
}

/** Replaces the literals that `binds` chooses by the text that `placeholder` gives for each position. */
function bound(
  sql: string,
  binds: (literal: string, before: string) => boolean,
  placeholder: (at: number) => string = () => '?',
): Path {
  const parameters: Cell[] = [];
  const text = sql.replaceAll(literals, (found, literal: string | undefined, at: number) =>
    literal !== undefined && binds(literal, sql.slice(0, at))
      ? placeholder(parameters.push(cellOf(literal, sql.slice(0, at))) - 1)
      : found,
  );
  return { sql: text, parameters };
}

/**
 * The scale of a result follows from the literals that it is computed from, which a parameter cannot stand
 * for.
 */
function decidesType(literal: string, before: string): boolean {
  const outer = before.replaceAll(/\([^()]*\)/g, ' ');
  if (outer !== before) return decidesType(literal, outer);
  return (
    /(ROUND|TRUNCATE)\([^(]*, $/.test(before) || (/^-?\d+[.e]|NULL/.test(literal) && !/[=<>] $/.test(before))
  );
}

const positionsOfNumbers = ({ parameters }: Path): ReadonlySet<number> =>
  new Set(parameters.flatMap((value, at) => (typeof value === 'number' ? at : [])));

/** The fast path takes no comment. */
const translated = (path: Path): Path => ({ ...path, sql: `/* translated */ ${path.sql}` });

function pathsOf(sql: string, isShort: boolean): Readonly<Record<string, Path>> {
  const literal = { sql, parameters: [] };
  const binds = (text: string, before: string): boolean => isShort || !decidesType(text, before);
  const parameters = bound(sql, binds);
  if (!isShort) return { bound: parameters };
  const variables = bound(sql, binds, at => `@v${at}`);
  const paths = {
    translated: translated(literal),
    bound: parameters,
    'bound and translated': translated(parameters),
    variables: { sql: variables.sql, parameters: [], variables: variables.parameters },
  };
  const sentAs = (convert: (value: Cell) => Cell, marks: Partial<ClientParameters>): Path => ({
    sql: parameters.sql,
    parameters: Object.assign(parameters.parameters.map(convert), marks),
  });
  const numbers = positionsOfNumbers(parameters);
  return {
    ...paths,
    doubles: sentAs(value => value, { doubles: numbers }),
    decimals: sentAs(value => (typeof value === 'number' ? String(value) : value), { decimals: numbers }),
    bytes: sentAs(
      value => (typeof value === 'string' && !/\bj\b/.test(sql) ? Buffer.from(value) : value),
      {},
    ),
  };
}

/** The rows of a query, the count and the tables after a write, or the code of an error. Nothing is kept. */
export async function outcomeOf(
  session: DialectSession,
  { sql, parameters, variables = [] }: Path,
): Promise<string> {
  const { database } = session;
  for (const [at, value] of variables.entries()) session.userVariables.set(`v${at}`, value);
  database.exec('BEGIN');
  try {
    const { columns, rows, changes } = await session.run(sql, parameters);
    if (columns.length === 0)
      return JSON.stringify([
        changes,
        ...['t', 'u'].map(table => database.prepare(`SELECT * FROM ${table}`).raw().all()),
      ]);
    const texts = rows.map(row => JSON.stringify(row));
    return (/ ORDER BY [^)]*$/.test(sql) ? texts : texts.toSorted()).join();
  } catch (error) {
    const known = statementError(error, sql);
    if (known instanceof ObError) return known.code;
    throw error;
  } finally {
    database.exec('ROLLBACK');
  }
}

export interface PathDifference {
  readonly sql: string;
  readonly path: string;
  readonly expected: string;
  readonly actual: string;
}

/** The paths whose outcome is not that of the statement as it is written. */
export async function differencesBetweenPaths(
  session: DialectSession,
  seed: number,
): Promise<PathDifference[]> {
  const sql = statementOf(seed);
  const expected = await outcomeOf(session, { sql, parameters: [] });
  const differences: PathDifference[] = [];
  for (const [path, form] of Object.entries(pathsOf(sql, isShortSeed(seed)))) {
    const actual = await outcomeOf(session, form);
    // As in MySQL, only arithmetic on integers overflows. Any other result is out of its column's range.
    const isInexact = /^(doubles|decimals)$/.test(path) && actual === 'OBS_SQL_OUT_OF_RANGE';
    if (actual !== expected && !(isInexact && expected === 'OBS_SQL_INTEGER_OVERFLOW'))
      differences.push({ sql, path, expected, actual });
  }
  return differences;
}
