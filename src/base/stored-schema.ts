/**
 * Reads a table's declaration from the CREATE text that SQLite keeps. What SQLite cannot express is stored as
 * JSON in a comment inside the column, key or table that it describes. It therefore replicates with the
 * schema, and any SQLite that renames or drops the object moves or drops the comment with it. Objects without
 * a comment are described by their SQLite text alone.
 */
import { crc32 } from 'node:zlib';
import type { Weights } from './collations.ts';
import { hasWords, sqliteTokens } from './sqlite-script.ts';

/** The stored fields of a comment. Their names must not change. */
export interface Declaration {
  /** MySQL's column type in lower case, such as `enum('a','b')`. */
  readonly type?: string | undefined;
  /** That of a view is the collation of its literals, which is that of the connection that created it. */
  readonly collation?: string | undefined;
  /** Absent from the stored `_ci` columns that ignore the case of ASCII letters only. */
  readonly weights?: Weights | undefined;
  readonly comment?: string | undefined;
  /** MySQL's text of a computed default, such as `CURRENT_TIMESTAMP(6)` or `(uuid())`. */
  readonly defaultExpression?: string | undefined;
  readonly onUpdate?: string | undefined;
  /** SQLite's default only fills the rows that are older than the column. */
  readonly noDefault?: boolean | undefined;
  /** The MySQL text of a view or an expression, and a checksum of its SQLite translation. */
  readonly source?: { readonly text: string; readonly checksum: number };
  /** The MySQL types of a view's columns, by lower-case name. */
  readonly types?: Readonly<Record<string, string>>;
  /** The weights of those of a view's columns that have any. */
  readonly columnWeights?: Readonly<Record<string, Weights>>;
  readonly trigger?: {
    readonly timing: string;
    readonly event: string;
    readonly body: string;
    /** The lower-case names of the columns in SET NEW.column. */
    readonly assigns: readonly string[];
    /** As for a view. */
    readonly collation?: string | undefined;
    /** The zeros that the sql_mode of its creation keeps out of dates. Release 0.8.0 recorded none. */
    readonly refusedZeros?: number | undefined;
  };
  /** The column was declared as `INTEGER PRIMARY KEY`, which SQLite fills when an INSERT omits it. */
  readonly fillsKey?: boolean | undefined;
  /**
   * The column takes only the characters of its set. Without this it takes any: 0.8.0 recorded the table's
   * set for a column that named only `utf8mb4`.
   */
  readonly keepsSet?: boolean | undefined;
  /** The index stands for a FULLTEXT key. */
  readonly fullText?: boolean;
  /** The number of indexed characters of a key part. */
  readonly prefix?: number | undefined;
  /** The key was created for a foreign key, and gives way to another key that begins with its columns. */
  readonly implicit?: boolean;
  /** The table that a constraint is named after. SQLite does not rename constraints with their table. */
  readonly namedAfter?: string;
}

export function declarationComment(declaration: Declaration): string {
  return `/*mysql ${JSON.stringify(declaration).replaceAll('*', '\\u002a')}*/`;
}

/** `sql` after a comment that holds the MySQL text it was translated from. */
export function withSource(
  text: string,
  sql: string,
  columns: Pick<Declaration, 'types' | 'columnWeights' | 'collation'> = {},
): string {
  const known = Object.entries(columns).filter(([, value]) => Object.keys(value ?? '').length > 0);
  return `${declarationComment({ source: { text, checksum: crc32(sql) }, ...Object.fromEntries(known) })} ${sql}`;
}

/** Undoes `withSource`. `text` is undefined without a comment, or once SQLite edits `sql` for a rename. */
export function splitSource(stored: string): { readonly text: string | undefined; readonly sql: string } {
  const [, comment = '', sql = stored] = /^(\/\*mysql [^*]*\*\/) ([^]*)$/.exec(stored) ?? [];
  const { source } = declarationIn(comment);
  return { text: source?.checksum === crc32(sql) ? source.text : undefined, sql };
}

/** One item between commas. A parenthesised group is one token. */
export interface Part {
  readonly tokens: readonly string[];
  readonly words: readonly string[];
  readonly text: string;
  readonly declaration: Declaration;
}

export function unquoted(token = ''): string {
  const quote = token.charAt(0);
  if (quote === '[') return token.slice(1, -1);
  return /["'`]/.test(quote) ? token.slice(1, -1).replaceAll(quote + quote, quote) : token;
}

function declarationIn(comment: string): Declaration {
  try {
    return comment.startsWith('/*mysql {') ? (JSON.parse(comment.slice(8, -2)) as Declaration) : {};
  } catch {
    return {}; // The comment is not a declaration.
  }
}

/** The declaration after the name of a trigger or a view. */
export function declarationOf(sql: string): Declaration {
  const [, kind, , comment] = sqliteTokens(sql, 0, true);
  const isDeclared = comment !== undefined && (kind?.text === 'trigger' || kind?.text === 'view');
  return isDeclared ? declarationIn(sql.slice(comment.start, comment.end)) : {};
}

/** Whether a trigger is native to SQLite, not part of a MySQL trigger, ON UPDATE column or FULLTEXT key. */
export const isNativeTrigger = (name: string, sql: string): boolean =>
  /^CREATE TRIGGER/i.test(sql) &&
  declarationOf(sql).trigger === undefined &&
  !/\$(step \d+$|on update|fulltext \w+$)/.test(name);

/** SQLite statements as a MySQL clause. It opens and closes no comment, since dumps write it inside one. */
export function definitionClause(statements: readonly string[]): string {
  const escapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', "'": "''" };
  const quoted = (sql: string) =>
    `'${sql.replaceAll(/[\\'\n\r]|(?<=\*)\/|(?<=\/)\*/g, found => escapes[found] ?? `\\${found}`)}'`;
  return `SQLITE_DEFINITION ${statements.map(quoted).join(', ')}`;
}

/** The items in the first parentheses of `sql`, the declaration that opens them, and the text after them. */
export function partsOf(sql: string): { parts: Part[]; declaration: Declaration; tail: string } {
  const parts: Part[] = [];
  let tokens: string[] = [];
  let own: Declaration = {};
  let declaration: Declaration = {};
  let [depth, groupStart, start, end] = [0, 0, 0, 0];
  for (const { start: index, end: after } of sqliteTokens(sql, 0, true)) {
    const token = sql.slice(index, after);
    if (/^(\/\*|--)/.test(token)) {
      if (depth === 1 && tokens.length > 0) own = { ...own, ...declarationIn(token) };
      else if (depth === 1 && parts.length === 0) declaration = declarationIn(token);
      continue;
    }
    if (depth === 1 && (token === ',' || token === ')')) {
      const words = tokens.map(word => word.toUpperCase());
      parts.push({ tokens, words, text: sql.slice(start, end), declaration: own });
      if (token === ')') return { parts, declaration, tail: sql.slice(index + 1).trim() };
      [tokens, own] = [[], {}];
      continue;
    }
    if (depth === 1 && tokens.length === 0) start = index;
    end = index + token.length;
    if (token === '(') {
      if (++depth === 2) groupStart = index;
    } else if (token === ')') {
      if (--depth === 1) tokens.push(sql.slice(groupStart, end));
    } else if (depth === 1) tokens.push(token);
  }
  return { parts, declaration, tail: '' };
}

export const isWithoutRowid = (sql: string): boolean => hasWords(partsOf(sql).tail, 'without', 'rowid');

export interface StoredColumn extends Declaration {
  /** The parenthesised SQLite expression of a generated column. */
  readonly generated: string | undefined;
  readonly stored: boolean;
  /** True if `type` was declared rather than inferred from a check. */
  readonly isDeclared: boolean;
  readonly caseless: boolean;
  /** The column names a binary collation itself. */
  readonly bytewise: boolean;
  /** SQLite ignores its trailing spaces. */
  readonly pads: boolean;
}

export interface StoredTable extends Declaration {
  readonly columns: Readonly<Record<string, StoredColumn>>;
  /** The checks, without those that implement a column's type. */
  readonly checks: readonly { readonly name: string; readonly sql: string }[];
  /** The keys are in the order of the text, which is the reverse of `pragma_foreign_key_list`. */
  readonly foreignKeys: readonly { readonly name: string; readonly deferred: boolean }[];
}

export const decimalCheckName = 'DECIMAL of 15 digits';

const typeViolations = [
  'Out of range value',
  'Data too long',
  'Data truncated',
  'Invalid date',
  'Invalid JSON text',
  'NULL',
] as const;
export type TypeViolation = (typeof typeViolations)[number];

/** The name of a constraint, or the message of a trigger, that enforces a column's type. */
export const typeViolationText = (violation: TypeViolation, column: string): string =>
  `${violation} for column '${column}'`;

/** Undoes `typeViolationText`; undefined for any other text. */
export function typeViolationIn(
  text: string,
): { readonly violation: TypeViolation; readonly column: string } | undefined {
  const [, what, column = ''] = /^(.*?) for column '(.*)'$/s.exec(text) ?? [];
  const violation = typeViolations.find(known => known === what);
  return violation && { violation, column };
}

const enumCheck = /^\("(?:[^"]|"")+" COLLATE BINARY IN (\([^]*\))\)$/;

/** MySQL's name for an unnamed constraint, such as `table_chk_1`. Its number follows those of `earlier`. */
export function freeConstraintName(
  prefix: string,
  earlier: readonly (string | null)[],
  taken: readonly (string | null)[] = [],
): string {
  const numbers = earlier.map(name =>
    name?.startsWith(prefix) === true ? Number(name.slice(prefix.length)) : 0,
  );
  let number = Math.max(0, ...numbers.filter(each => Number.isInteger(each) && each < 2 ** 32)) + 1;
  while (taken.includes(`${prefix}${number}`)) number++;
  return `${prefix}${number}`;
}

export const isNamedAfter = (table: string, constraint: string): boolean =>
  constraint.startsWith(`${table}_chk_`) || constraint.startsWith(`${table}_ibfk_`);

/** As in MySQL, a name that begins like a generated one follows its table through renames. */
const currentName = (stored: string, table: string, { namedAfter }: Declaration): string =>
  namedAfter !== undefined && isNamedAfter(namedAfter, stored)
    ? table + stored.slice(namedAfter.length)
    : stored;

/** The current names of a table's named constraints, by the names that SQLite has for them. */
export const constraintNames = (table: string, parts: readonly Part[]): ReadonlyMap<string, string> =>
  new Map(
    parts.flatMap(({ tokens, words, declaration }) =>
      tokens
        .filter((_, at) => words[at - 1] === 'CONSTRAINT')
        .map(token => [unquoted(token), currentName(unquoted(token), table, declaration)] as const),
    ),
  );

/** Only text columns record an undeclared table collation. The first not explicitly binary one shows it. */
function inheritedCollation(parts: readonly Part[]): string | undefined {
  const first = parts.find(
    ({ words, declaration }) =>
      declaration.type === undefined && /^\w*(CHAR|TEXT)$/.test(words[1] ?? '') && !words.includes('BINARY'),
  );
  return first?.words.includes('NOCASE') === true ? 'utf8mb4_general_ci' : undefined;
}

export function storedTable(table: string, sql: string): StoredTable {
  const { parts, declaration } = partsOf(/^CREATE TABLE/i.test(sql) ? sql : '');
  const columns: [string, StoredColumn][] = [];
  const checks: { name: string; sql: string }[] = [];
  const foreignKeys: { name: string; deferred: boolean }[] = [];
  const named = constraintNames(table, parts);
  const free = (kind: string, others: readonly { name: string }[]): string =>
    freeConstraintName(
      `${table}_${kind}_`,
      others.map(({ name }) => name),
      [...named.values()],
    );
  for (const { tokens, words, declaration: declared } of parts) {
    const isColumn = !/^(CONSTRAINT|PRIMARY|UNIQUE|CHECK|FOREIGN)$/.test(words[0] ?? '');
    const nameBefore = (at: number) =>
      words[at - 2] === 'CONSTRAINT' ? named.get(unquoted(tokens[at - 1])) : undefined;
    let { type } = declared;
    words.forEach((word, at) => {
      if (word === (isColumn ? 'REFERENCES' : 'FOREIGN')) {
        const deferred = words.includes('DEFERRED') && words[words.indexOf('DEFERRABLE') - 1] !== 'NOT';
        foreignKeys.push({ name: nameBefore(at) ?? free('ibfk', foreignKeys), deferred });
      }
      if (word !== 'CHECK' || nameBefore(at) === decimalCheckName || typeViolationIn(nameBefore(at) ?? ''))
        return;
      const condition = tokens[at + 1] ?? '';
      const choices = isColumn ? enumCheck.exec(condition)?.[1] : undefined;
      if (choices === undefined || partsOf(choices).tail !== '')
        checks.push({ name: nameBefore(at) ?? free('chk', checks), sql: condition });
      else
        type ??= `enum(${partsOf(choices)
          .parts.map(({ text }) => text.replaceAll('\\', '\\\\'))
          .join(',')})`;
    });
    if (!isColumn) continue;
    const generated = words.includes('AS') ? tokens[words.indexOf('AS') + 1] : undefined;
    const caseless = words.some((word, at) => word === 'COLLATE' && unquoted(words[at + 1]) === 'NOCASE');
    columns.push([
      unquoted(tokens[0]),
      {
        ...declared,
        type,
        isDeclared: declared.type !== undefined,
        generated,
        stored: words.includes('STORED'),
        caseless,
        bytewise: words.some((word, at) => word === 'COLLATE' && words[at + 1] === 'BINARY'),
        pads: words.some((word, at) => word === 'COLLATE' && words[at + 1] === 'RTRIM'),
      },
    ]);
  }
  const collation = declaration.collation ?? inheritedCollation(parts);
  return { ...declaration, collation, columns: Object.fromEntries(columns), checks, foreignKeys };
}
