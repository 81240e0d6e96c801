/** Tokenizes SQLite's SQL, far enough to split a script and to classify a statement. */

export interface SqliteToken {
  /**
   * A word in lower case, or the first character of any other token. `'` and `"` stand for literals and
   * quoted names.
   */
  readonly text: string;
  readonly start: number;
  /** One past the end of the text if a quote is not closed. */
  readonly end: number;
}

/** Letters, digits, `_`, `$`, and everything beyond ASCII. */
const wordCodes = Uint8Array.from({ length: 128 }, (_, code) =>
  Number(/[\w$]/.test(String.fromCharCode(code))),
);

function wordEnd(sql: string, from: number): number {
  let at = from;
  while (at < sql.length && wordCodes[sql.charCodeAt(at)] !== 0) at += 1;
  return at;
}

/** Skips spaces, byte order marks and, unless `withComments`, comments. */
export function* sqliteTokens(
  sql: string,
  from = 0,
  withComments = false,
): Generator<SqliteToken, undefined> {
  const after = (mark: string, start: number): number => {
    const found = sql.indexOf(mark, start);
    return found < 0 ? sql.length + 1 : found + mark.length;
  };
  for (let at = from; at < sql.length;) {
    const start = at;
    const first = sql.charAt(at);
    const code = sql.charCodeAt(at);
    if (code === 0x20 || (code >= 0x09 && code <= 0x0d) || code === 0xfeff) at += 1;
    else if (wordCodes[code] !== 0) {
      at = wordEnd(sql, at);
      yield { text: sql.slice(start, at).toLowerCase(), start, end: at };
    } else if ((first === '-' && sql[at + 1] === '-') || (first === '/' && sql[at + 1] === '*')) {
      at = after(first === '-' ? '\n' : '*/', at + 2);
      if (withComments) yield { text: '--', start, end: at };
    } else if (first === "'" || first === '"' || first === '`' || first === '[') {
      const closer = first === '[' ? ']' : first;
      do at = after(closer, at + 1);
      while (first === closer && sql[at] === closer);
      yield { text: first === "'" ? "'" : '"', start, end: at };
    } else {
      const text = first === '@' && sql[at + 1] === '@' ? '@@' : first;
      at += text.length;
      yield { text, start, end: at };
    }
  }
}

/** The token in lower case, without quotes. SQLite accepts a string where only a name may stand. */
export function tokenName(sql: string, token: SqliteToken | undefined): string {
  if (token?.text !== "'" && token?.text !== '"') return token?.text ?? '';
  const quote = sql.charAt(token.start);
  const name = sql.slice(token.start + 1, token.end - 1).toLowerCase();
  return quote === '[' ? name : name.replaceAll(quote + quote, quote);
}

/** The names of tables and columns, and some keywords, in lower case. */
export function namesIn(sql: string): Set<string> {
  const tokens = [...sqliteTokens(sql)];
  return new Set(
    tokens.flatMap((token, at) =>
      token.text === "'" || tokens[at + 1]?.text === '(' ? [] : tokenName(sql, token),
    ),
  );
}

/** The names before an opening parenthesis, in lower case: those of functions, and some keywords. */
export function callsOf(sql: string): string[] {
  const tokens = [...sqliteTokens(sql)];
  return tokens.flatMap(({ text }, at) => (tokens[at + 1]?.text === '(' ? text : []));
}

/** Whether these lower-case words or symbols follow each other, outside quotes and comments. */
export function hasWords(sql: string, ...words: readonly string[]): boolean {
  const texts = Array.from(sqliteTokens(sql), ({ text }) => text);
  return texts.some((_, from) => words.every((word, at) => texts[from + at] === word));
}

/** When a CREATE TRIGGER fires, in upper case, and its table in lower case. INSTEAD OF counts as BEFORE. */
export function triggerHead(sql: string): { timing: string; event: string; table: string } {
  const tokens = [...sqliteTokens(sql)];
  const at = tokens.findIndex(({ text }) => /^(insert|update|delete)$/.test(text));
  return {
    timing: tokens[at - 1]?.text === 'after' ? 'AFTER' : 'BEFORE',
    event: tokens[at]?.text.toUpperCase() ?? '',
    table: tokenName(sql, tokens[tokens.findIndex(({ text }) => text === 'on') + 1]),
  };
}

/** Replaces each token or comment for which `replacement` returns a text. */
export function replaceTokens(
  sql: string,
  replacement: (token: SqliteToken, at: number, tokens: readonly SqliteToken[]) => string | undefined,
): string {
  const tokens = [...sqliteTokens(sql, 0, true)];
  let [result, from] = ['', 0];
  for (const [at, token] of tokens.entries()) {
    const text = replacement(token, at, tokens);
    if (text === undefined) continue;
    result += sql.slice(from, token.start) + text;
    from = token.end;
  }
  return result + sql.slice(from);
}

/** Replaces a quoted table name where it follows ON or UPDATE, in the text of an index or a trigger. */
export function withTableRenamed(sql: string, before: string, after: string): string {
  const tokens = [...sqliteTokens(sql)];
  const on = tokens.findIndex(({ text }) => text === 'on');
  return tokens.reduceRight((text, { start, end }, at) => {
    const isTable = at === on + 1 || tokens[at - 1]?.text === 'update';
    return isTable && sql.slice(start, end) === doubleQuoted(before)
      ? text.slice(0, start) + doubleQuoted(after) + text.slice(end)
      : text;
  }, sql);
}

/** Undefined for a text of spaces and comments. */
export function firstToken(sql: string): string | undefined {
  return sqliteTokens(sql).next().value?.text;
}

interface Script {
  readonly statements: string[];
  /** The offset after each semicolon that ends a statement, also an empty one. */
  readonly ends: number[];
  readonly rest: string;
}

/** The complete statements, without semicolons, and the remaining text. A trigger ends with `; END ;`. */
export function splitScript(sql: string): Script {
  const steps = splitInSteps(sql);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

const charactersPerStep = 65_536;

/** As `splitScript`, with pauses in which the caller can let other work run. */
export function* splitInSteps(sql: string): Generator<undefined, Script> {
  let pauseAt = charactersPerStep;
  const statements: string[] = [];
  const ends: number[] = [];
  let [from, count, isTrigger] = [0, 0, false];
  let [first, beforeLast, last] = ['', '', ''];
  for (const { text, end } of sqliteTokens(sql)) {
    if (end > pauseAt) {
      pauseAt = end + charactersPerStep;
      yield;
    }
    if (text === ';' && (!isTrigger || (beforeLast === ';' && last === 'end'))) {
      if (count > 0) statements.push(sql.slice(from, end - 1));
      ends.push(end);
      [from, count, isTrigger] = [end, 0, false];
      continue;
    }
    if (count === 0) first = text;
    if (first === 'create' && text === 'trigger' && (count === 1 || (count === 2 && last.startsWith('temp'))))
      isTrigger = true;
    [beforeLast, last] = [last, text];
    count += 1;
  }
  return { statements, ends, rest: sql.slice(from) };
}

export const doubleQuoted = (name: string): string => `"${name.replaceAll('"', '""')}"`;
export const singleQuoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;
export const backquoted = (name: string): string => `\`${name.replaceAll('`', '``')}\``;
