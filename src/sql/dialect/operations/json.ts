/** JSON functions and operators. A value of the type is the text of its document. */
import { type Call, isCall, type Value, wordOf } from '../bind/typed-tree.ts';
import { bigint, boolean, json, orNull, type SqlType, text, unquotedCollation } from '../bind/types.ts';
import { asDocument, asJsonValue, asParsedDocument, asText, withReadNumbers } from '../print/conversions.ts';
import { called, type Fragment, infix, rank, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import {
  custom,
  define,
  filled,
  type Form,
  many,
  named,
  onServer,
  type Operation,
  type Operations,
  server,
} from './operation.ts';

/** A text that is taken from a document compares by its bytes. */
const bytewise = (length: number): SqlType => orNull(text(length, { name: 'binary', origin: 'connection' }));

const unquotedType: SqlType = { ...orNull(text(json.length + 1, unquotedCollation)), name: 'longtext' };

/**
 * SQLite's paths have no wildcards and no `last`, and do not treat a scalar as a one-element array. A path
 * that is not a literal may need any of these.
 */
const isSqlitePath = (path: Value): boolean =>
  path.kind === 'string' && !/\*|\[\s*(last|0\s*\])|\sto\s/.test(path.text);

type Extraction = Exclude<Form, string>;

const extracted: Extraction = ([document, ...paths], { args }) =>
  args.length === 2 && isSqlitePath(args[1])
    ? infix(document, '->', paths[0], rank.concatenation)
    : server('json_extract', document, ...paths);

/** To read the numbers of the part costs less than to read those of the whole text. */
const parsedPart =
  (extract: Extraction): Extraction =>
  (args, call, printer) =>
    withReadNumbers(printer, extract(args, call, printer), call.args[0]);

/** SQLite's operators also take a key or a position for a path. */
const arrow: Extraction = (args, call, printer) =>
  wordOf(call.args[1]).startsWith('$')
    ? extracted(args, call, printer)
    : infix(args[0], '->', args[1], rank.concatenation);

/** SQLite's `->>` for a value that unquotes a field of a JSON column; null for any other value. */
export function sqliteField(printer: Printer, value: Value): Fragment | null {
  const isUnquoted = isCall(value, 'json_unquote');
  const field = isUnquoted ? value.args[0] : value;
  if (!isCall(field, ...(isUnquoted ? ['json_extract', '->'] : ['->>'])) || field.args.length !== 2)
    return null;
  const [document, path] = field.args;
  if (document.kind !== 'column' || document.type.kind !== 'json' || !isSqlitePath(path)) return null;
  return infix(printer.value(document), '->>', printer.value(path), rank.concatenation);
}

const sqliteArrow: Form = ([document, path]) => infix(document, '->', path, rank.concatenation);

/**
 * In a table, `->>` of SQLite would give 1, 0 and NULL for `true`, `false` and `null`, and numbers as such.
 */
const storedText = (document: Fragment, path: Fragment): Fragment =>
  filled("iif(json_type({0}, {1}) = 'text', {0} ->> {1}, {0} -> {1})", [document, path]);

const portableText: Form = (args, call, printer) =>
  printer.binder.options.definesTable === true && wordOf(call.args[1]).startsWith('$')
    ? storedText(args[0], args[1])
    : infix(args[0], '->>', args[1], rank.concatenation);

/** Only a value of the type JSON can hold a DECIMAL. */
const unquoted = (document: Fragment, { type }: Value): Fragment =>
  server(type.kind === 'json' ? 'json_unquote_with_decimals' : 'json_unquote', document);

/** A text that is not in quotes stays as it is. */
function unquote({ args: [value] }: Call, printer: Printer): Fragment {
  if (value.type.kind === 'json' && !printer.isPortable) return unquoted(printer.value(value), value);
  if (
    printer.binder.options.definesTable === true &&
    isCall(value, 'json_extract', '->') &&
    value.args.length === 2
  )
    return storedText(printer.value(value.args[0]), printer.value(value.args[1]));
  const given = value.type.kind === 'json' ? printer.value(value) : asText(printer, value);
  if (value.kind === 'call' && value.syntax.name === 'json_extract') return sql`CAST(${given} AS TEXT)`;
  return sql`CASE WHEN ${given} GLOB '"*"' THEN json_extract(${given}, '$') ELSE CAST(${given} AS TEXT) END`;
}

const quoted = (printer: Printer, value: Value): Fragment =>
  called('json_quote', asJsonValue(printer, value));

/**
 * Defines a function of `(document, path, value, …)`. SQLite's functions would create the missing parents of
 * a path, but only they support `[#]`.
 */
const editing = (isInSqlite: boolean): Operation =>
  custom(
    3,
    many,
    () => json,
    ({ args: [document, ...pairs], syntax: { name } }, printer) => {
      const isPlain =
        isInSqlite &&
        (printer.isPortable || pairs.every((path, at) => at % 2 === 1 || /^\$\.\w+$|\[#/.test(wordOf(path))));
      const rest = pairs.map((arg, at) =>
        at % 2 === 0 ? printer.value(arg) : (isPlain ? asJsonValue : quoted)(printer, arg),
      );
      return (isPlain ? called : server)(name, asParsedDocument(printer, document), ...rest);
    },
  );

function object({ args }: Call, printer: Printer): Fragment {
  const key = (value: Value): Fragment =>
    value.kind === 'string' || printer.isPortable
      ? printer.value(value)
      : sql`CAST(${asText(printer, value)} AS TEXT)`;
  return called(
    'json_object',
    ...args.map((arg, at) => (at % 2 === 0 ? key(arg) : asJsonValue(printer, arg))),
  );
}

const merged =
  (form: string): Form =>
  args =>
    args.reduce((target, patch) => filled(form, [target, patch]));

const jsonType =
  "CASE json_type({0}) WHEN 'text' THEN 'STRING' WHEN 'real' THEN 'DOUBLE' WHEN 'true' THEN 'BOOLEAN' WHEN 'false' THEN 'BOOLEAN' ELSE upper(json_type({0})) END";

export const jsonOperations: Operations = {
  json_extract: define('document any...', json, 'json_extract({*})', parsedPart(extracted)),
  '->': define('document any', json, sqliteArrow, parsedPart(arrow)),
  '->>': define('document any', unquotedType, portableText, (args, call, printer) =>
    unquoted(arrow(args, call, printer), call.args[0]),
  ),
  json_unquote: custom(1, 1, () => unquotedType, unquote),
  json_quote: define(
    'any',
    ([{ type }]) => bytewise(6 * type.length + 2),
    'json_quote({0})',
    'iif({0} IS NULL, NULL, json_quote({0}))',
  ),
  json_array: define('jsonValue?...', json, 'json_array({*})'),
  json_object: custom(0, many, () => json, object),
  ...named('json_set json_insert json_replace', editing(true)),
  json_array_append: editing(false),
  json_remove: define('parsed any...', json, 'json_remove({*})'),
  json_merge_patch: define(
    'parsed parsed...',
    json,
    merged('json_patch({0}, {1})'),
    // A patch that is no object replaces the document, even if that is NULL.
    merged("iif(json_type({1}) = 'object', json_patch({0}, {1}), json({1}))"),
  ),
  json_keys: define('document any?', json),
  json_type: define('document', bytewise(17), jsonType),
  json_valid: define('document', orNull(boolean), 'json_valid({0})'),
  json_length: define('document any?', orNull(bigint)),
  json_depth: define('document', orNull(bigint)),
  json_contains: define('document document any?', orNull(bigint)),
  json_contains_path: define('document any any...', orNull(bigint)),
  json_overlaps: define('document document', orNull(boolean), onServer),
  'member of': custom(
    2,
    2,
    () => orNull(boolean),
    ({ args: [value, array] }, printer) =>
      server(
        'member_of',
        sql`iif(${printer.value(value)} IS NULL, NULL, ${quoted(printer, value)})`,
        asDocument(printer, array),
      ),
  ),
};
