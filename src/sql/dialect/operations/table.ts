/** The one table of functions and operators, by the names that the parser gives them. */
import { ObError } from '../../../base/errors.ts';
import { clientFunctions } from '../../../builtins/functions/client-functions.ts';
import { isPlaceholder, type Value } from '../bind/typed-tree.ts';
import { unknown } from '../bind/types.ts';
import type { Call } from '../parse/tree.ts';
import { asNative, unquoted } from '../print/conversions.ts';
import { nameSql } from '../print/fragment.ts';
import { aggregates } from './aggregates.ts';
import { arithmetic } from './arithmetic.ts';
import { casts } from './casts.ts';
import { conditions } from './conditions.ts';
import { dates } from './dates.ts';
import { jsonOperations } from './json.ts';
import { type Arguments, custom, many, type Operation } from './operation.ts';
import { patterns } from './patterns.ts';
import { sessionFunctions } from './session.ts';
import { strings } from './strings.ts';

const onDates = (operation: Operation): Operation => ({
  ...operation,
  // The fraction digits of a bound DOUBLE are not known, and JavaScript drivers bind every number as one.
  type(given, clauses) {
    const args = given.map(arg =>
      isPlaceholder(arg) && arg.type.kind === 'number' ? { ...arg, type: unknown } : arg,
    );
    return operation.type(args as readonly Value[] as Arguments<Value>, clauses);
  },
  print(call, printer) {
    const args = call.args.map(arg => unquoted(printer, arg)) as readonly Value[] as Arguments<Value>;
    return operation.print({ ...call, args }, printer);
  },
});

const table: ReadonlyMap<string, Operation> = new Map(
  [
    aggregates,
    arithmetic,
    casts,
    conditions,
    Object.fromEntries(Object.entries(dates).map(([name, operation]) => [name, onDates(operation)])),
    jsonOperations,
    patterns,
    sessionFunctions,
    strings,
  ].flatMap(Object.entries<Operation>),
);

/** SQLite evaluates the call as it stands, or refuses it. */
const native: Operation = {
  isNative: true,
  ...custom(
    0,
    many,
    () => unknown,
    (call, printer) =>
      printer.call(
        call.syntax.written === undefined ? call.syntax.name : nameSql(call.syntax.written),
        call.args.map(arg => asNative(printer, arg)),
        call.clauses,
      ),
  ),
};
const nativeAggregate: Operation = { ...native, isAggregate: true };
const nativeAggregates = /^(total|string_agg|median|percentile\w*|jsonb?_group_(array|object))$/;

/** With a different arity, a name means SQLite's function, like `date(x, 'unixepoch')` or `max(a, b)`. */
export function operationOf({ name, args }: Call): Operation {
  const operation = table.get(name);
  if (operation !== undefined && args.length >= operation.least && args.length <= operation.most)
    return operation;
  if (Object.hasOwn(clientFunctions, name)) throw new ObError('OBS_SQL_FUNCTION_ARGUMENTS', { name });
  return nativeAggregates.test(name) ? nativeAggregate : native;
}
