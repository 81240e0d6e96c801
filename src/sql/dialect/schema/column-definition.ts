/**
 * Translates a column definition of CREATE TABLE or ALTER TABLE … ADD from MySQL to SQLite. The declared type
 * keeps its MySQL name, because clients read it back, unless SQLite would derive an affinity that changes
 * values (VARBINARY '007' must not become 7).
 */
import { hasWords } from '../../../base/sqlite-script.ts';
import {
  type Declaration,
  decimalCheckName,
  declarationComment,
  withSource,
} from '../../../base/stored-schema.ts';
import { numberOfBytes } from '../../../builtins/values/coercion.ts';
import { canonicalDatetime, hasOffset } from '../../../builtins/values/temporal.ts';
import { zerosIn } from '../../../builtins/values/value-functions.ts';
import { hasDay, holdsNumbers, isSingle, valueType } from '../../../builtins/values/value-type.ts';
import { storedConstant, withCollationOf } from '../print/column-values.ts';
import { portableDigits } from '../print/decimals.ts';
import { finish, quoteName, quoteText, textOf } from '../print/fragment.ts';
import { mysqlString, portableText } from '../lex/portable-text.ts';
import { translateExpression } from '../data-statements.ts';
import { collationOf } from '../print/collations.ts';
import type { Token } from '../lex/lexer.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { wordSet } from '../parse/parser.ts';
import { typeConstraints } from '../print/type-checks.ts';
import { realAsFloat } from '../session/variables.ts';
import { collationOfCharacterSet } from './collation-warnings.ts';
import type { KeyDefinition } from './indexes.ts';
import { changesCase, checkCaseChanges } from './schema-warnings.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';

export interface ColumnDefinition {
  readonly name: string;
  readonly type: string;
  readonly declared: Declaration;
  /** True for an integer type, which can be the table's row id. */
  readonly integer: boolean;
  readonly autoIncrement: boolean;
  readonly primaryKey: boolean;
  readonly unique: boolean;
  readonly notNull: boolean;
  readonly defaultSql: string | null;
  readonly collation: string | null;
  /** The checks that were declared with the column. As in MySQL, they belong to the table. */
  readonly checks: readonly { readonly name: string | null; readonly sql: string }[];
  /** CHECK, REFERENCES, GENERATED …, as SQLite text that follows the rest. */
  readonly clauses: readonly string[];
}

const integerTypes = wordSet('tinyint smallint mediumint int integer bigint int1 int2 int3 int4 int8');
/** The types whose name alone would give the wrong affinity in SQLite. */
const replacedTypes: Readonly<Record<string, string>> = {
  bool: 'TINYINT(1)',
  boolean: 'TINYINT(1)',
  serial: 'BIGINT UNSIGNED',
  binary: 'BLOB',
  varbinary: 'BLOB',
  geometry: 'BLOB',
  point: 'BLOB',
  linestring: 'BLOB',
  polygon: 'BLOB',
  vector: 'BLOB',
  set: 'VARCHAR',
  json: 'JSON TEXT',
  string: 'TEXT',
};

/** MySQL's own names for its synonyms. */
const typeNames: ReadonlyMap<string, string> = new Map(
  Object.entries({
    bool: 'tinyint(1)',
    boolean: 'tinyint(1)',
    serial: 'bigint unsigned',
    integer: 'int',
    int1: 'tinyint',
    int2: 'smallint',
    int3: 'mediumint',
    int4: 'int',
    int8: 'bigint',
    dec: 'decimal',
    numeric: 'decimal',
    fixed: 'decimal',
    real: 'double',
    nchar: 'char',
    nvarchar: 'varchar',
    string: 'text',
  }),
);

function reportedType(word: string, size: string, choices: readonly string[], unsigned: boolean): string {
  const name = typeNames.get(word) ?? word;
  if (choices.length > 0) return `${name}(${choices.map(mysqlString).join(',')})`;
  let shown = size.replaceAll(/\s/g, '');
  if (integerTypes.has(name) && (name !== 'tinyint' || shown !== '(1)' || unsigned)) shown = '';
  else if (name === 'decimal' && !shown.includes(',')) shown = `(${shown.slice(1, -1) || 10},0)`;
  else if (/^(char|binary|bit)$/.test(name)) shown ||= '(1)';
  else if (name === 'year' || (/time/.test(name) && shown === '(0)')) shown = '';
  return `${name}${shown}${unsigned ? ' unsigned' : ''}`;
}

const paddedWidths: Readonly<Record<string, number>> = {
  tinyint: 3,
  smallint: 5,
  mediumint: 8,
  int: 10,
  bigint: 20,
};

/** The width of an integer type matters only with ZEROFILL. */
const withZerofill = (type: string, size: string): string =>
  `${type.replace(/^\w*int(?= )/, name => name + (size.replaceAll(/\s/g, '') || `(${paddedWidths[name]})`))} zerofill`;

interface ColumnType {
  readonly reported?: string;
  readonly text: string;
  readonly integer: boolean;
  readonly serial: boolean;
  /** The values of an ENUM. Empty for other types. */
  readonly choices: readonly string[];
}

const stringsIn = (cursor: TokenCursor, from: number, to: number): string[] =>
  cursor.statement.tokens.slice(from, to).flatMap(token => (token.kind === 'string' ? [token.text] : []));

function columnType(cursor: TokenCursor): ColumnType {
  let word = cursor.word();
  if (word === '') throw cursor.error();
  cursor.at++;
  if (word === 'long') cursor.statement.declaresDifference('LONG is no type', 'use MEDIUMTEXT or MEDIUMBLOB');
  if (word === 'real' && realAsFloat.test(cursor.statement.sqlMode)) word = 'float';
  if (word === 'national') word = cursor.name().toLowerCase();
  if (word === 'double') cursor.take('precision');
  if (word === 'character' || word === 'char') word = cursor.take('varying') ? 'varchar' : 'char';
  let size = '';
  let choices: string[] = [];
  if (cursor.symbol() === '(') {
    const [from, to] = cursor.brackets();
    choices = stringsIn(cursor, from, to);
    size = `(${cursor.statement.source(from, to)})`;
  }
  const integer = integerTypes.has(word);
  const attributesAt = cursor.at;
  const unsigned = typeAttributes(cursor);
  const isPadded = cursor.statement.find(attributesAt, cursor.at, 'zerofill') < cursor.at;
  const plain = reportedType(word, size, choices, unsigned);
  const reported = isPadded ? withZerofill(plain, size) : plain;
  if (word === 'enum') {
    const longest = choices.reduce((most, choice) => Math.max(most, choice.length), 1);
    return { reported, text: `VARCHAR(${longest})`, integer: false, serial: false, choices };
  }
  const replaced = Object.hasOwn(replacedTypes, word) ? replacedTypes[word] : undefined;
  if (replaced !== undefined)
    return { reported, text: replaced, integer: word === 'serial', serial: word === 'serial', choices: [] };
  const keepsSize = !integer || (word === 'tinyint' && size === '(1)');
  const text = `${word.toUpperCase()}${integer && unsigned ? ' UNSIGNED' : keepsSize ? size : ''}`;
  return { reported, text, integer, serial: false, choices: [] };
}

function typeAttributes(cursor: TokenCursor): boolean {
  let unsigned = false;
  for (;;) {
    if (cursor.takeOne('unsigned', 'zerofill') !== undefined) unsigned = true;
    else if (cursor.takeOne('signed', 'binary') !== undefined) continue;
    else if (cursor.take('character', 'set') || cursor.take('charset')) cursor.nameOrString();
    else return unsigned;
  }
}

/** SQLite text of the tokens [from, to). Session values are not allowed in a table's definition. */
function definitionSql(cursor: TokenCursor, from: number, to: number): string {
  const { sql, parameters } = finish(
    translateExpression(cursor.statement, [from, to], { definesTable: true }).fragment,
  );
  if (parameters.length > 0) throw cursor.statement.errorAt(from);
  return cursor.statement.symbol(from) === '(' ? `(${sql})` : sql;
}

/**
 * Reads the parenthesised expression of a check, a generated column or a key. The MySQL text is kept unless
 * it matches the translation.
 */
function storedExpression(cursor: TokenCursor, convert = (sql: string) => sql): string {
  const [from, to] = cursor.brackets();
  const sql = convert(definitionSql(cursor, from - 1, to + 1));
  const text = portableText(cursor.statement, from, to);
  const isSame = sql.replaceAll('"', '`') === `(${text})` && !/\w\(/.test(sql);
  return isSame ? sql : `(${withSource(text, sql.slice(1, -1))})`;
}

const bringsFraction = ({ kind, text }: Token): boolean =>
  kind === 'number' ? /[.e]/i.test(text) : kind === 'symbol' && text === '/';

/** The expression of a generated column, rounded to the column's type: SQLite would keep every digit. */
function generatedExpression(cursor: TokenCursor, typeText: string): string {
  const { statement, at } = cursor;
  checkCaseChanges(statement, at, statement.partner(at));
  const type = valueType(typeText);
  const scale = type.kind === 'decimal' ? type.scale : 0;
  const isExact = type.kind === 'decimal' || type.kind === 'integer';
  const isDeclared = !cursor.has('sqlite_type');
  const hasFraction = scale > 0 || statement.tokens.slice(at, statement.partner(at)).some(bringsFraction);
  if (!isExact || !isDeclared || !hasFraction) return storedExpression(cursor);
  return storedExpression(cursor, sql => textOf(portableDigits('round', [sql], scale, 0)));
}

const clockWord = /^(current_timestamp|now|localtime|localtimestamp)$/;

function defaultValue(cursor: TokenCursor): string {
  const from = cursor.at;
  const token = cursor.peek();
  if (token === undefined) throw cursor.error();
  if (cursor.symbol() === '(') {
    cursor.brackets();
    return definitionSql(cursor, from, cursor.at);
  }
  if (cursor.symbol() === '-' || cursor.symbol() === '+') cursor.at++;
  const isCall = cursor.symbol(1) === '(';
  cursor.at++;
  if (isCall) cursor.brackets();
  if (clockWord.test(token.lower)) {
    const digits = isCall && cursor.at - from > 3;
    return digits ? `(${definitionSql(cursor, from, cursor.at)})` : 'CURRENT_TIMESTAMP';
  }
  const text = definitionSql(cursor, from, cursor.at);
  return isCall ? `(${text})` : text;
}

const referenceActions = ['cascade', 'restrict', 'set null', 'set default', 'no action'];

export function referenceClause(cursor: TokenCursor): string {
  cursor.expect('references');
  let text = `REFERENCES ${quoteName(cursor.qualifiedName().name)}`;
  if (cursor.symbol() === '(')
    text += ` (${keyColumns(cursor)
      .map(column => quoteName(column.name))
      .join(', ')})`;
  for (;;) {
    if (cursor.word() === 'match') throw notSupported('MATCH in a foreign key; leave it out');
    if (
      cursor.word() === 'on' &&
      (cursor.word(1) === 'delete' || cursor.word(1) === 'update') &&
      cursor.word(2) !== 'current_timestamp'
    ) {
      const event = cursor.word(1).toUpperCase();
      cursor.at += 2;
      const action = referenceActions.find(words => cursor.take(...words.split(' ')));
      if (action === undefined) throw cursor.error();
      if (action === 'set default') cursor.statement.declaresDifference('SET DEFAULT acts', 'use RESTRICT');
      text += ` ON ${event} ${action.toUpperCase()}`;
    } else if (cursor.take('deferrable', 'initially', 'deferred')) {
      text += ' DEFERRABLE INITIALLY DEFERRED';
    } else {
      return text;
    }
  }
}

/**
 * MySQL 8.4 ignores the clause in a column's definition. Without an action, the key can only fail a write.
 */
function columnReference(cursor: TokenCursor): string {
  const clause = referenceClause(cursor);
  if (hasWords(clause, 'cascade') || hasWords(clause, 'set'))
    cursor.statement.differs("REFERENCES in a column's definition acts", 'declare it with FOREIGN KEY');
  return clause;
}

/** `(a, b(10) DESC, (lower(c)))` of a key: names, or expressions as SQL text. */
export function keyColumns(cursor: TokenCursor): KeyDefinition['columns'] {
  return cursor.parts(...cursor.brackets()).map(part => {
    const direction = part.statement.word(part.end - 1) === 'desc' ? ' DESC' : '';
    if (part.symbol() === '(') {
      const { statement, at, end } = part;
      const isOfColumn = changesCase(part.word(1)) && part.symbol(4) === ')' && part.symbol(5) === ')';
      return {
        name: 'functional_index',
        caseChanged: isOfColumn ? part.peek(3)?.text : undefined,
        mustBeExact: () => checkCaseChanges(statement, at, end),
        sql: storedExpression(part) + direction,
      };
    }
    const name = part.name();
    const prefix = part.takeSymbol('(') ? ` ${declarationComment({ prefix: part.integer() })}` : '';
    return { name, sql: `${quoteName(name)}${prefix}${direction}` };
  });
}

/** Integers up to this are exact in floating point. */
const exactMax = 2 ** 53;
/** Fraction digits beyond this are left to rounding, because those of a sum differ anyway. */
const watchedFractionMax = 4;

/**
 * SQLite stores a fractional DECIMAL in floating point, which is exact to 15 digits. If the type allows more,
 * this clause rejects values that are too large to keep their fraction, unless they have at most 15 digits.
 * Null if all values fit.
 */
function digitsClause(name: string, type: string): string | null {
  const [, precision, scale = 0] =
    /^(?:DEC|DECIMAL|NUMERIC|FIXED)\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\)/.exec(type) ?? [];
  if (precision === undefined || Number(precision) <= 15) return null;
  const column = quoteName(name);
  const max = Math.floor(exactMax / 10 ** Math.min(Number(scale), watchedFractionMax));
  // An integer that should have a fraction has lost it: SQLite stores it as an integer.
  const exact = Number(scale) === 0 ? "<> 'real'" : "= 'text'";
  return (
    `CONSTRAINT "${decimalCheckName}" CHECK (typeof(${column}) ${exact} OR ${column} BETWEEN -${max} AND ${max} ` +
    `OR ${column} = CAST(printf('%.15g', ${column}) AS REAL))`
  );
}

export function columnDefinition(cursor: TokenCursor): ColumnDefinition {
  const name = cursor.name();
  const typeAt = cursor.at;
  let type: ColumnType = cursor.done
    ? { text: '', integer: false, serial: false, choices: [] }
    : columnType(cursor);
  const clauses: string[] = [];
  const checks: ColumnDefinition['checks'][number][] = [];
  if (type.choices.length > 0)
    clauses.push(`CHECK (${quoteName(name)} COLLATE BINARY IN (${type.choices.map(quoteText).join(', ')}))`);
  const digits = digitsClause(name, type.text);
  if (digits !== null) clauses.push(digits);
  let autoIncrement = type.serial;
  let unique = type.serial;
  let primaryKey = false;
  let notNull = type.serial;
  let defaultSql: string | null = null;
  const declared: { -readonly [Key in keyof Declaration]: Declaration[Key] } = {
    type: type.reported,
    keepsSet: true,
  };
  // An example is VARCHAR(9) BINARY.
  const binaryAt = cursor.statement.find(typeAt + 1, cursor.at, 'binary');
  if (binaryAt < cursor.at && !/^(set|charset)$/.test(cursor.statement.word(binaryAt - 1)))
    declared.collation = collationName(`${characterSetIn(cursor, typeAt) ?? 'utf8mb4'}_bin`);
  while (!cursor.done && cursor.symbol() !== ',') {
    if (cursor.take('not', 'null')) notNull = true;
    else if (cursor.take('null')) notNull = false;
    else if (cursor.take('default')) {
      ({ defaultSql, defaultExpression: declared.defaultExpression } = defaultClause(cursor, type.reported));
    } else if (cursor.take('comment')) declared.comment = cursor.string() || undefined;
    else if (cursor.takeOne('auto_increment', 'autoincrement') !== undefined) autoIncrement = true;
    else if (cursor.take('primary', 'key') || cursor.take('key')) primaryKey = true;
    else if (cursor.take('unique')) {
      cursor.take('key');
      unique = true;
    } else if (cursor.take('on', 'update')) {
      declared.onUpdate = currentTime(cursor);
      if (declared.onUpdate === undefined) throw cursor.error();
      cursor.at++;
      if (cursor.symbol() === '(') cursor.brackets();
    } else if (cursor.take('collate')) {
      declared.collation = collationName(cursor.nameOrString());
    } else if (cursor.take('sqlite_type')) {
      type = { ...type, text: cursor.string() };
      if (!/^[\w ]*(\([\d\s,+-]*\))?$/.test(type.text)) throw cursor.statement.errorAt(cursor.at - 1);
      declared.type = undefined;
    } else if (cursor.take('any_character')) {
      declared.keepsSet = undefined;
    } else if (cursor.word() === 'constraint' || cursor.word() === 'check') {
      const given = cursor.take('constraint') && cursor.word() !== 'check' ? cursor.name() : null;
      cursor.expect('check');
      checks.push({ name: given, sql: checkClause(cursor) });
    } else if (cursor.word() === 'references') clauses.push(columnReference(cursor));
    else if (!columnOption(cursor, clauses, type.reported ?? '')) throw cursor.error();
  }
  const set = characterSetIn(cursor, typeAt);
  if (set?.toLowerCase() === 'binary' && type.text.startsWith('CHAR'))
    cursor.statement.declaresDifference('a binary CHAR is not padded with zeros', 'use BINARY');
  declared.collation ??= collationOfCharacterSet(cursor.statement, set);
  // Outside strict mode, MySQL drops an empty default of a type that takes none.
  if (
    defaultSql === "''" &&
    /(text|blob|json)$/.test(declared.type ?? '') &&
    cursor.statement.isLenientDefinition
  )
    defaultSql = null;
  if (primaryKey && !autoIncrement && type.text === 'INTEGER') declared.fillsKey = true;
  return {
    name,
    type: type.text,
    integer: type.integer,
    autoIncrement,
    primaryKey,
    unique,
    notNull,
    defaultSql,
    declared,
    collation: sqliteCollationOf(declared),
    checks,
    clauses,
  };
}

/** The character set that a column definition names, from `from` up to the cursor. */
function characterSetIn({ statement, at: end }: TokenCursor, from: number): string | undefined {
  for (let at = from + 1; at < end; at++) {
    const cursor = new TokenCursor(statement, at, end);
    if (cursor.symbol() === '(') at = statement.partner(at);
    else if (cursor.take('character', 'set') || cursor.take('charset')) return cursor.nameOrString();
  }
  return /^(national|nchar|nvarchar)$/.test(statement.word(from)) ? 'utf8mb3' : undefined;
}

/** A column without a MySQL type keeps comparing as it did in SQLite. */
function sqliteCollationOf({ type, collation }: Declaration): string | null {
  const own = collation === undefined ? null : collationOf(collation);
  return own === 'RTRIM' && !/^\w*(char|text)\b/.test(type ?? '') ? 'BINARY' : own;
}

export function defaultClause(
  cursor: TokenCursor,
  typeText = '',
): { defaultSql: string; defaultExpression: string | undefined } {
  const { statement, at } = cursor;
  const isOneToken = cursor.symbol() !== '(' || cursor.symbol(2) === ')';
  const [type, token] = [
    valueType(typeText),
    isOneToken ? cursor.peek(Number(cursor.symbol() === '(')) : undefined,
  ];
  const defaultExpression =
    cursor.symbol() === '(' ? portableText(statement, at, statement.partner(at) + 1) : currentTime(cursor);
  const defaultSql = defaultValue(cursor);
  if (hasDay(type.kind)) checkDefaultDate(statement, type.kind, token?.text ?? '');
  if (
    token !== undefined &&
    'members' in type &&
    /^\d+$/.test(token.text) &&
    (token.kind === 'number' || !type.members.includes(token.text))
  )
    statement.differs('a default may be the position of a member', 'name the member');
  if (type.kind === 'time' && /^\(timestamp ?'/i.test(defaultExpression ?? ''))
    statement.differs('the default of a TIME may be a datetime', 'write the time');
  const bytes = holdsNumbers(type) && defaultExpression === undefined ? token?.bytes : null;
  return { defaultExpression, defaultSql: bytes ? String(numberOfBytes(bytes)) : defaultSql };
}

function checkDefaultDate(statement: StatementText, kind: string, text: string): void {
  const date = canonicalDatetime(text, 0);
  if (date === null) return;
  if (zerosIn(date) === 0 && (kind === 'timestamp' || hasOffset(text)) && statement.timeZone !== undefined)
    statement.differs('this default is read in UTC', "declare it after SET time_zone = '+00:00'");
  if ((zerosIn(date) & statement.refusedZeros) !== 0)
    statement.differs(
      'a default has zeros in its date, which sql_mode forbids',
      'use NULL, or another sql_mode',
    );
}

/** MySQL's spelling of the current time at the cursor; undefined for any other token. */
function currentTime(cursor: TokenCursor): string | undefined {
  if (!clockWord.test(cursor.word())) return undefined;
  const digits = cursor.symbol(1) === '(' ? Number(cursor.peek(2)?.text) : 0;
  return digits > 0 ? `CURRENT_TIMESTAMP(${digits})` : 'CURRENT_TIMESTAMP';
}

/** A collation name that is safe to print unquoted in SHOW CREATE TABLE. */
export function collationName(written: string): string {
  if (/^\w+_(ci|cs|ks|bin)$/i.test(written)) return written.toLowerCase();
  return collationOf(written) === 'NOCASE' ? 'utf8mb4_general_ci' : 'utf8mb4_0900_bin';
}

/** Parses GENERATED and the options that have no effect. False for any other word. */
function columnOption(cursor: TokenCursor, clauses: string[], type: string): boolean {
  if (cursor.take('character', 'set') || cursor.take('charset')) {
    cursor.nameOrString();
  } else if (cursor.take('invisible')) {
    throw notSupported('INVISIBLE columns; use a view without the column');
  } else if (cursor.takeOne('visible', 'virtual') !== undefined) {
    return true;
  } else if (cursor.takeOne('column_format', 'storage') !== undefined) {
    cursor.name();
  } else if (cursor.word() === 'generated' || cursor.word() === 'as') {
    if (cursor.take('generated')) cursor.expect('always');
    cursor.expect('as');
    const expression = generatedExpression(cursor, type);
    const stored = cursor.takeOne('stored', 'persistent') === undefined ? '' : ' STORED';
    clauses.push(`GENERATED ALWAYS AS ${expression}${stored}`);
  } else {
    return false;
  }
  return true;
}

export function checkClause(cursor: TokenCursor): string {
  checkCaseChanges(cursor.statement, cursor.at, cursor.statement.partner(cursor.at));
  const text = `CHECK ${storedExpression(cursor)}`;
  if (cursor.take('not', 'enforced')) throw notSupported('CHECK … NOT ENFORCED');
  cursor.take('enforced');
  return text;
}

/**
 * MySQL's implicit zero value for a NOT NULL column. It fills existing rows after ALTER TABLE … ADD, and
 * missing values with IGNORE.
 */
export function implicitDefault(type: string): string {
  if (/int|^(decimal|numeric|float|double|real|bit|year)/i.test(type)) return '0';
  if (/^json/i.test(type)) return "'null'";
  if (/^date$/i.test(type)) return "'0000-00-00'";
  if (/^time\b/i.test(type)) return "'00:00:00'";
  return /^(datetime|timestamp)/i.test(type) ? "'0000-00-00 00:00:00'" : "''";
}

/** The default in its stored form. SQLite's schema has the declared form. Throws OBS_SQL_INVALID_DEFAULT. */
const convertedDefault = ({ defaultSql, declared, name }: ColumnDefinition): string | null =>
  defaultSql === null
    ? null
    : storedConstant(
        defaultSql.replace(/^\(('[^']*'|-?[\d.]+)\)$/, '$1'),
        declared.type && withCollationOf(declared, declared.type),
        name,
      );

/** Whether the existing rows of a table may read the column's default from the schema. */
export function isStoredAsDeclared(column: ColumnDefinition): boolean {
  const { defaultSql, declared } = column;
  if (defaultSql === null || defaultSql === 'NULL') return true;
  const type = valueType(declared.type ?? '');
  const isPlain = /^('|(-?[\d.]+|true|false)$)/i.test(defaultSql) && type.kind !== 'blob' && !isSingle(type);
  return isPlain && convertedDefault(column) === defaultSql;
}

export function refuseInvalidDefaults(columns: readonly ColumnDefinition[]): void {
  for (const column of columns) convertedDefault(column);
}

export const isGenerated = (column: ColumnDefinition): boolean =>
  column.clauses.some(clause => clause.startsWith('GEN'));

/** The column as SQLite text. `rowId`: it is the table's only primary key and an integer. */
export function columnSql(column: ColumnDefinition, rowId: boolean, inPrimaryKey: boolean): string {
  const parts = [quoteName(column.name)];
  if (column.type !== '') parts.push(declarationComment(column.declared));
  if (rowId) {
    parts.push('INTEGER PRIMARY KEY');
    if (column.autoIncrement) parts.push('AUTOINCREMENT');
    else parts.push('NOT NULL');
  } else {
    if (column.type !== '') parts.push(column.type);
    if (column.notNull || inPrimaryKey) parts.push('NOT NULL');
  }
  if (column.defaultSql !== null && !column.autoIncrement) parts.push('DEFAULT', column.defaultSql);
  if (column.collation !== null && !rowId) parts.push('COLLATE', column.collation);
  parts.push(...column.clauses);
  const { type } = column.declared;
  if (type !== undefined && (column.autoIncrement || isGenerated(column)))
    parts.push(...typeConstraints(column.name, type, column.autoIncrement));
  return parts.join(' ');
}
