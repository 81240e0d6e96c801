/**
 * Detects text into which a driver put values by MySQL's rules, where SQLite would read them differently.
 * Some drivers use backslash escapes although the server announces NO_BACKSLASH_ESCAPES. SQLite would store
 * `\n` as two characters, and would end a string at `\'` and run the rest of the value as SQL.
 *
 * Any literal may be the application's own, such as `ESCAPE '\'`, or an escaped value. The text is refused if
 * some choice for each literal gives a complete statement with an escaped value in it. It fails closed when
 * there are too many choices to try.
 */
import { sqliteTokens } from '../../base/sqlite-script.ts';

/** The `_client_name` of `obstandby sql` and the client library. */
export const ownClient = 'obstandby';

/** The `_client_name` of drivers that stop using backslash escapes when the server announces it. */
const obedientClients: ReadonlySet<string> = new Set([
  'Go-MySQL-Driver',
  'MariaDB Connector/J',
  'libmariadb',
  'libmysql',
  'mysqlnd',
  ownClient,
  'pymysql',
]);

/** The name for a token's session. libSQL's clients know nothing of MySQL's escapes. */
export const libsqlClient = 'libsql';

/** These drivers may ignore the flag at login, and use backslash escapes until a statement returns OK. */
export const obeysLate = (clientName: string | undefined): boolean =>
  clientName === 'pymysql' || clientName === 'mysqlnd';

/** `mysql2` escapes each of these in a value, so a literal that has one is the application's own. */
const neverFromMysql2 = /["\n\r\t]/;

/** How often each character of a text may be read. */
const passesMax = 8;

/** Says what is wrong with the text, or returns undefined. `clientName` is the driver's `_client_name`. */
export function misreadValue(text: string, clientName = ''): string | undefined {
  if (clientName === libsqlClient) return undefined;
  if (text.includes('\\') && hasEscapedValue(text, clientName))
    return "a backslash escape, such as \\' or \\n, in the SQLite dialect; bind the value in a prepared statement, or write a quote as '' and a backslash as char(92)";
  // The client library and the shell put no values into the text.
  if (clientName !== ownClient && /--[.\dI]/.test(text) && hasNegatedNegative(text))
    return '-- before a number in the SQLite dialect, where it starts a comment; bind the value, or add a space: "- -1" subtracts, and "-- 1" is a comment';
  return undefined;
}

function hasEscapedValue(text: string, clientName: string): boolean {
  // Every reading but the first continues after an escaped value.
  const readings = [0];
  let budget = passesMax * text.length;
  for (let from = readings.pop(); from !== undefined; from = readings.pop()) {
    let [at, isComplete] = [from, true];
    let [previous, listDepth] = ['', 0];
    for (const token of sqliteTokens(text, from)) {
      if (token.text === '(' && (previous === 'in' || listDepth > 0)) listDepth++;
      else if (token.text === ')' && listDepth > 0) listDepth--;
      else if (token.text === 'select') listDepth = 0;
      previous = token.text;
      if (token.text === "'") {
        // PyMySQL always uses backslash escapes for the items of a sequence, as in `IN %s`.
        const writer = clientName === 'pymysql' && listDepth > 0 ? '' : clientName;
        const { end, isEscaped } = readEscaped(text, token.start, writer);
        if (isEscaped) readings.push(end);
        budget -= end - token.start;
      }
      budget -= token.end - at;
      at = token.end;
      if (budget < 0) return true;
      isComplete = token.text !== '\\' && token.end <= text.length;
      if (!isComplete) break;
    }
    if (isComplete && from > 0) return true;
  }
  return false;
}

/** Reads a literal as MySQL does. `isEscaped` means it is closed and has escapes that a driver may write. */
function readEscaped(
  text: string,
  start: number,
  clientName: string,
): { readonly end: number; readonly isEscaped: boolean } {
  const special = /\\.|''?/gs;
  special.lastIndex = start + 1;
  let [hasQuote, hasOther, isOwnText] = [false, false, obedientClients.has(clientName)];
  for (let found = special.exec(text); found !== null; found = special.exec(text)) {
    const [mark] = found;
    if (mark === "'") {
      const end = special.lastIndex;
      isOwnText ||=
        clientName === 'Node-MySQL-2' && neverFromMysql2.test(text.slice(start, end).replace(/\\./gs, ''));
      return { end, isEscaped: hasQuote || (hasOther && !isOwnText) };
    }
    if (mark === "\\'") hasQuote = true;
    else if (/\\[0btnrZ"\\]/.test(mark)) hasOther = true;
    else if (mark !== "''") isOwnText = true;
  }
  return { end: text.length, isEscaped: false };
}

/** `n-?` with a negative value gives `n--1`. MySQL subtracts, but SQLite ignores the rest of the line. */
function hasNegatedNegative(text: string): boolean {
  const negative = /--(\d+(\.\d+)?|\.\d+|Infinity)([eE][+-]?\d+)?(?![\w.])/y;
  let isInStatement = false;
  for (const token of sqliteTokens(text, 0, true)) {
    negative.lastIndex = token.start;
    if (token.text !== '--') isInStatement = token.text !== ';';
    else if (isInStatement && negative.test(text)) return true;
  }
  return false;
}
