/**
 * The text of a client's statement as the process list and the log show it. Pure.
 *
 * Must never show a password of the server. Only statements that are known to take none keep their values.
 */
import { isObError } from '../base/errors.ts';
import { errorFields } from '../mysql/answers.ts';
import {
  digestedBytesMax,
  digestOf,
  malformedDigestOf,
  syntaxErrorNumber,
} from '../base/statement-digest.ts';
import { exactMark } from '../tenant/engine.ts';
import { shownStatementMax } from './limits.ts';

/** A statement about data or tables, after any comments that MySQL does not execute. */
const dataStatement =
  /^(?:[\s(]|\/\*(?!M?!)(?:(?!\*\/).)*\*\/)*(?:select|insert|update|delete|replace|with|(?:create|alter|drop)\s+(?:table|(?:unique\s+)?index))\b/is;

/** The SQLite dialect leaves these statements to MySQL's, where double quotes enclose a string. */
const aboutServer =
  /@@|oceanbase|information_schema|\b(?:database|schema|(?:current_)?user|version|connection_id)\s*\(/i;

/** For the process list. */
export function shownText(sent: string): string {
  const from = sent.startsWith(exactMark) ? exactMark.length : 0;
  const text = sent.slice(from, from + shownStatementMax).trim();
  return dataStatement.test(text) && !/password|identified/i.test(text) ? text : digestOf(text);
}

/** For the log, without values. `error` is what the statement failed with, if it did. */
export function loggedText(sent: string, isSqlite: boolean, error: unknown): string {
  const text = sent.slice(0, digestedBytesMax);
  if (isObError(error) && errorFields(error).number === syntaxErrorNumber) return malformedDigestOf(text);
  // SQLite runs a statement only if everything in double quotes is a name.
  const hasRun = error === undefined || isObError(error, 'OBS_SQL_TIMEOUT');
  return digestOf(text, isSqlite && hasRun && dataStatement.test(text) && !aboutServer.test(sent));
}
