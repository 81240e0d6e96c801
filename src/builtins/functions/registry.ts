/**
 * Registers the JavaScript functions on a connection. Replication is physical, so a replica never evaluates
 * them. Other programs lack them, so the statement guard keeps them out of tables and indexes, except those
 * of collations. The vector functions keep the names that they have in libSQL.
 */
import type { Database } from 'better-sqlite3';
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { decimalFunctions } from '../values/decimal-arithmetic.ts';
import { duplicateFunctions } from '../values/duplicate-entries.ts';
import { shortcutFunctions } from '../values/shortcut-operands.ts';
import { collationFunctions } from '../values/sort-keys.ts';
import { valueFunctions } from '../values/value-functions.ts';
import { registerVectorFunctions } from '../vectors/functions.ts';
import { registerVectorSearch } from '../vectors/search.ts';
import { clientFunctions } from './client-functions.ts';
import { type Accumulator, type FunctionTable, functionPrefix } from './definition.ts';
import { statisticalAggregates } from './statistics.ts';
import { schemaFunctions } from './schema.ts';
import { serverVersions } from './server-versions.ts';
import { stringOperations } from './strings.ts';
import { textSearchFunctions } from './text-search.ts';
import { refusalFunctions } from '../values/refusal-function.ts';
import { conditionFunctions } from '../values/condition-functions.ts';

const tables: readonly FunctionTable[] = [
  clientFunctions,
  statisticalAggregates,
  schemaFunctions,
  stringOperations,
  valueFunctions,
  conditionFunctions,
  refusalFunctions,
  duplicateFunctions,
  decimalFunctions,
  serverVersions,
  collationFunctions,
  shortcutFunctions,
  textSearchFunctions,
];

/**
 * A client in the SQLite dialect can call any function with any values, although some expect only those that
 * the translator gives them. An error that is not catalogued would end the server as a broken invariant.
 */
function refusingFaults<Arguments extends unknown[], Result>(
  name: string,
  body: (...args: Arguments) => Result,
): (...args: Arguments) => Result {
  return (...args) => {
    try {
      return body(...args);
    } catch (error) {
      if (error instanceof ObError || (error as Error).name === 'SqliteError') throw error;
      throw new ObError('OBS_SQL_ARGUMENT', { what: name }, error);
    }
  };
}

export function registerFunctions(connection: Database): void {
  registerVectorFunctions(connection);
  registerVectorSearch(connection);
  const options = { varargs: true, safeIntegers: true };
  for (const [name, definition] of tables.flatMap(table => Object.entries(table))) {
    if ('scalar' in definition) {
      const deterministic = definition.volatile !== true;
      const scalar = refusingFaults(name, definition.scalar);
      connection.function(functionPrefix + name, { ...options, deterministic }, scalar);
      continue;
    }
    const inverse = refusingFaults(name, (state: Accumulator, ...args: unknown[]): Accumulator => {
      state.remove?.(...(args as Cell[]));
      return state;
    });
    connection.aggregate<Accumulator>(functionPrefix + name, {
      ...options,
      start: definition.aggregate,
      step: refusingFaults(name, (state: Accumulator, ...args: unknown[]) => state.add(...(args as Cell[]))),
      ...(definition.aggregate().remove === undefined ? {} : { inverse }),
      result: refusingFaults(name, (state: Accumulator) => state.result()),
    });
  }
}
