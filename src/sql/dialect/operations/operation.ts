/**
 * The form of an entry in the table of functions and operators: how many arguments it takes, the type of its
 * result, and its SQLite text. Most entries are one line, written with `define`.
 */
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import type { Call, Value } from '../bind/typed-tree.ts';
import { orNull, type SqlType } from '../bind/types.ts';
import type { CallClauses } from '../parse/tree.ts';
import { type Conversion, conversions } from '../print/conversions.ts';
import { bare, called, type Fragment, listed, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';

/** The binder has checked the count, so required arguments may be destructured. Use `at` for the others. */
export type Arguments<Item> = readonly [Item, Item, Item, Item, ...Item[]];

export type TypeRule = (args: Arguments<Value>, clauses: CallClauses<Value> | undefined) => SqlType;

export interface Operation {
  readonly least: number;
  readonly most: number;
  readonly isAggregate?: true;
  /** True for a function that only SQLite has. */
  readonly isNative?: true;
  readonly type: TypeRule;
  readonly print: (call: Call, printer: Printer) => Fragment;
}

export type Operations = Readonly<Record<string, Operation>>;

export const many = Number.POSITIVE_INFINITY;

/** SQLite text (`{0}` is the first argument, `{*}` all of them), or a function of the converted arguments. */
export type Form = string | ((args: Arguments<Fragment>, call: Call, printer: Printer) => Fragment);

/** A call of the server's JavaScript function of that name. */
export const server = (name: string, ...args: readonly (string | Fragment)[]): Fragment =>
  called(functionPrefix + name, ...args);

/** The form that calls the server's function of the same name. */
export const onServer: Form = (args, { syntax }) => server(syntax.name, ...args);

/** Fills in the arguments of a form's text. */
export function filled(text: string, args: readonly Fragment[]): Fragment {
  return text.split(/\{(\d|\*)\}/).map((part, at, parts) => {
    if (at % 2 === 0) return part;
    if (part === '*') return listed(args);
    const arg = args[Number(part)] ?? [];
    return /(\(|, )$/.test(parts[at - 1] ?? '') && /^[,)]/.test(parts[at + 1] ?? '') ? bare(arg) : arg;
  });
}

/** The result is NULL only if an argument is, unless `rule` says that it may be. */
export const strictly =
  (rule: SqlType | TypeRule): TypeRule =>
  (args, clauses) =>
    orNull(
      typeof rule === 'function' ? rule(args, clauses) : rule,
      args.some(({ type }) => type.nullable),
    );

/** The result may be NULL whatever the arguments are. */
export const maybe =
  (rule: SqlType | TypeRule): TypeRule =>
  (args, clauses) =>
    orNull(typeof rule === 'function' ? rule(args, clauses) : rule);

/**
 * `signature` names the conversion of each argument, as in `text integer integer?`. `?` marks an optional
 * argument, and `...` repeats the last one. `form` should use only SQLite's own functions, so that other
 * programs can evaluate a stored definition. Where that is not exact, `exactForm` takes its place in all
 * other statements.
 */
export function define(
  signature: string,
  type: SqlType | TypeRule,
  form: Form = onServer,
  exactForm = form,
): Operation {
  const parameters = signature.split(' ').filter(parameter => parameter !== '');
  const converters = parameters.map(parameter => conversions[parameter.replace(/\W+$/, '') as Conversion]);
  return {
    least: parameters.filter(parameter => !parameter.includes('?')).length,
    most: signature.endsWith('...') ? many : parameters.length,
    type: strictly(type),
    print(call, printer) {
      const args = call.args.map((arg, at) =>
        (converters[at] ?? converters.at(-1) ?? conversions.any)(printer, arg),
      );
      const chosen = printer.isPortable ? form : exactForm;
      const value =
        typeof chosen === 'string'
          ? filled(chosen, args)
          : chosen(args as readonly Fragment[] as Arguments<Fragment>, call, printer);
      return call.type.kind === 'binary' && !printer.isPortable ? sql`CAST(${value} AS BLOB)` : value;
    },
  };
}

/** An entry that converts its arguments itself. */
export const custom = (
  least: number,
  most: number,
  type: TypeRule,
  print: Operation['print'],
): Operation => ({ least, most, type, print });

/** The same entry under each of the names. */
export const named = (names: string, operation: Operation): Operations =>
  Object.fromEntries(names.split(' ').map(name => [name, operation]));

export const typesOf = (values: readonly Value[]): SqlType[] => values.map(({ type }) => type);
