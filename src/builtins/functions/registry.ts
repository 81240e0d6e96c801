/**
 * Registers the JavaScript functions on a connection. Replication is physical, so a replica never evaluates
 * them. Other programs lack them, so the statement guard keeps them out of tables and indexes, except those
 * of collations. The vector functions keep the names that they have in libSQL.
 */
import type { Database } from 'better-sqlite3';
import type { Cell } from '../../base/cell.ts';
import { decimalFunctions } from '../values/decimal-arithmetic.ts';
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
  decimalFunctions,
  serverVersions,
  collationFunctions,
  shortcutFunctions,
  textSearchFunctions,
];

export function registerFunctions(connection: Database): void {
  registerVectorFunctions(connection);
  registerVectorSearch(connection);
  const options = { varargs: true, safeIntegers: true };
  for (const [name, definition] of tables.flatMap(table => Object.entries(table))) {
    if ('scalar' in definition) {
      const deterministic = definition.volatile !== true;
      connection.function(functionPrefix + name, { ...options, deterministic }, definition.scalar);
      continue;
    }
    const inverse = (state: Accumulator, ...args: unknown[]): Accumulator => {
      state.remove?.(...(args as Cell[]));
      return state;
    };
    connection.aggregate<Accumulator>(functionPrefix + name, {
      ...options,
      start: definition.aggregate,
      step: (state: Accumulator, ...args: unknown[]) => state.add(...(args as Cell[])),
      ...(definition.aggregate().remove === undefined ? {} : { inverse }),
      result: state => state.result(),
    });
  }
}
