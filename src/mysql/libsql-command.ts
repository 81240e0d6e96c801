/**
 * The command with which the libSQL listener runs a statement in a session of the MySQL port. MySQL gives a
 * type to each column, and SQLite to each value, so arguments and results travel as the JSON of libSQL's
 * Hrana protocol.
 *
 *     command:   u8 0xf3, u32 length of the SQL, the SQL, a `LibsqlOptions` as JSON
 *     response:  u8 1 if a transaction is open or else 0, then lines of JSON
 *     failure:   an error packet with the SQLSTATE HRANA, whose message is a `LibsqlFailure` as JSON
 *
 * The lines of a result are its columns, its counts and each row. A description is one line. Any other error
 * packet comes from the proxy or from the connection, and ends the session.
 *
 * With `whole`, the SQL is the statements of a transaction, joined by `wholeSeparator`. The response has
 * their results with an empty line between them, or is empty if nothing has run. An empty `whole` only asks
 * for the size limit of a command.
 *
 * In an open transaction, `whole` is a piece of it. Its statements run in turn until one fails or the results
 * grow large, and the response has the results of those that ran. That of a failed one is `failureMark` and a
 * `LibsqlFailure`. An error packet then means that it is unknown how many ran.
 *
 * With `savesState`, the response starts with a line of `stateMark` and the session's state.
 */
import { z } from 'zod';
import { catalogue } from '../base/catalogue.ts';
import { isObError } from '../base/errors.ts';
import { errorFields } from './answers.ts';
import type { PacketWriter } from './packet-writer.ts';
import { decodeJson } from './proxy-login.ts';

export const libsqlCommand = 0xf3;
export const stateMark = '#';
export const failureMark = '!';
export const wholeSeparator = ';\n';

/** Unlike `z.array`, this stops at the first invalid item. Describing millions would block the event loop. */
export const listOf = <Item>(item: z.ZodType<Item>): z.ZodType<Item[]> =>
  z.custom<unknown[]>(Array.isArray, 'must be an array').transform((items, context) => {
    const parsed: Item[] = [];
    for (const each of items) {
      const result = item.safeParse(each);
      if (!result.success) {
        const { path = [], message = '' } = result.error.issues[0] ?? {};
        context.issues.push({ code: 'custom', input: each, path: [parsed.length, ...path], message });
        return z.NEVER;
      }
      parsed.push(result.data);
    }
    return parsed;
  });

const value = z.discriminatedUnion('type', [
  z.object({ type: z.literal('null') }),
  z.object({ type: z.literal('integer'), value: z.string().regex(/^-?\d{1,19}$/) }),
  z.object({ type: z.literal('float'), value: z.number() }),
  z.object({ type: z.literal('text'), value: z.string() }),
  z.object({ type: z.literal('blob'), base64: z.string().regex(/^[\w+/-]*={0,2}$/) }),
]);
export type LibsqlValue = z.output<typeof value>;

export const statementFields = {
  args: listOf(value).nullish(),
  named_args: listOf(z.object({ name: z.string(), value })).nullish(),
  want_rows: z.boolean().nullish(),
};

const libsqlOptions = z.object({
  ...statementFields,
  describes: z.boolean().optional(),
  whole: listOf(z.object({ ...statementFields, length: z.uint32() })).optional(),
  /** A stream begins, so the session is reset first. */
  isFirst: z.boolean(),
  /** With `isFirst`, the state of the stream's previous session. */
  state: z.string().optional(),
  savesState: z.boolean().optional(),
  /** The limit for the columns and rows of the result. */
  bytesMax: z.number(),
});
export type LibsqlOptions = z.output<typeof libsqlOptions>;

export function encodeLibsqlCommand(writer: PacketWriter, sql: string, options: LibsqlOptions): void {
  writer.begin().u8(libsqlCommand).u32(Buffer.byteLength(sql)).text(sql).text(JSON.stringify(options)).end();
}

const textAt = 5;
const optionsAt = (payload: Buffer): number =>
  textAt + (payload.length < textAt ? 0 : payload.readUInt32LE(1));

export const libsqlTextOf = (payload: Buffer): Buffer => payload.subarray(textAt, optionsAt(payload));

/** JSON escapes the quotes in a value, so only the option can match. */
export const hasWholeTransaction = (payload: Buffer): boolean =>
  payload.includes('"whole":[{', optionsAt(payload));

/** Throws OBS_SQL_MALFORMED_PACKET. */
export const libsqlOptionsOf = (payload: Buffer): LibsqlOptions =>
  decodeJson(libsqlOptions, payload.subarray(optionsAt(payload)), 'libSQL options');

export interface LibsqlError {
  readonly message: string;
  readonly code: string;
}

export interface LibsqlFailure extends LibsqlError {
  /** Undefined if the session has ended. */
  readonly inTransaction?: boolean;
}

export const unauthorized = 'UNAUTHORIZED';
export const sessionClosed = 'SESSION_CLOSED';
export const outcomeUnknown = 'OUTCOME_UNKNOWN';
const rolledBack = 'TRANSACTION_ROLLED_BACK';

/** The codes that an application acts on, by MySQL error number. */
const codes: ReadonlyMap<number, string> = new Map([
  [1045, unauthorized],
  [1053, sessionClosed],
  [1064, 'SQLITE_ERROR'],
  [1205, 'SQLITE_BUSY'],
  [1213, rolledBack],
  [1305, 'SQLITE_ERROR'],
  [1792, 'SQLITE_READONLY'],
  [4012, outcomeUnknown],
  [4038, 'NO_LEADER'],
  [4688, 'SQLITE_READONLY'],
]);

/** An error of SQLite keeps its extended code and its message. */
export function libsqlErrorOf(error: unknown): LibsqlError {
  const { number, sqlState, message } = errorFields(error);
  if (!isObError(error)) return { message, code: 'OBS_SQL_INTERNAL' };
  const { sqliteCode, sqliteMessage } = error.details;
  if (typeof sqliteCode === 'string') return { message: String(sqliteMessage), code: sqliteCode };
  if (error.code === 'OBS_SQL_PRIVILEGE')
    return { message: 'the token is read-only', code: 'SQLITE_READONLY' };
  // 4012 stands for an unknown outcome, except with this SQLSTATE.
  const code = number === 4012 && sqlState === '25000' ? rolledBack : codes.get(number);
  return { message: `${error.message}. ${error.hint}`, code: code ?? error.code };
}

const failureState = '#HRANA';
const messageLengthMax = 2_048;

/** Every constraint has the one code that libSQL gives. */
export function libsqlFailureText(error: unknown, inTransaction: boolean): string {
  const { message, code: extended } = libsqlErrorOf(error);
  const code = extended.replace(/^(SQLITE_CONSTRAINT)_.*/, '$1');
  const failure: LibsqlFailure = { message: message.slice(0, messageLengthMax), code, inTransaction };
  return JSON.stringify(failure);
}

export function encodeLibsqlFailure(writer: PacketWriter, error: unknown, inTransaction: boolean): void {
  writer
    .begin()
    .u8(0xff)
    .u16(errorFields(error).number)
    .text(failureState)
    .text(libsqlFailureText(error, inTransaction))
    .end();
}

/** Reads any error packet. */
export function decodeLibsqlFailure(payload: Buffer): LibsqlFailure {
  const text = payload.toString('utf8', 3);
  if (text.startsWith(failureState)) return JSON.parse(text.slice(failureState.length)) as LibsqlFailure;
  const number = payload.readUInt16LE(1);
  // KILL ends a session also in the middle of its COMMIT.
  const code = number === catalogue.OBS_SQL_INTERRUPTED.mysql.number ? outcomeUnknown : codes.get(number);
  return { message: text.replace(/^#\w{5}/, ''), code: code ?? `MYSQL_${number}` };
}
