/** Finds the tables and databases named in a statement's tokens. Syntax errors are left to the parsers. */
import type { StatementText } from './statement-text.ts';

export interface TableReference {
  /** Null means the current database. */
  readonly database: string | null;
  readonly table: string;
  /** `create`: the name of a new table or view. `column`: the qualifier of a three-part column name. */
  readonly use: 'read' | 'change' | 'create' | 'drop' | 'column';
  readonly from: number;
  readonly to: number;
}

type Use = TableReference['use'];

/** The state of the scan inside one pair of parentheses. */
interface Level {
  /** Set after SELECT, UPDATE or DELETE; before that a FROM belongs to a function such as EXTRACT. */
  from: Use | null;
  /** Set while a comma introduces another table. */
  list: Use | null;
  /** Set when the next name is a table. */
  next: Use | null;
}

const words = (text: string): ReadonlySet<string> => new Set(text.split(' '));

/** Statements in which no table is named, although they may contain the same keywords. */
const otherVerbs = words('grant revoke use');
const objectKinds = 'table tables view index trigger user tenant system database schema'.split(' ');
const modifiers = words('low_priority high_priority delayed ignore into if not exists lateral');
const listEnds = words(
  'where group having order limit union except intersect set values window returning for duplicate',
);
const notBeforeUpdateVerb = words('key for on do');
const indexHints = words('use force ignore');
const explainOptions = words('extended partitions analyze format');
const explainable = words('select insert update delete replace with table values for');
const shownPerTable = words('columns fields index indexes keys');
const shownPerDatabase = words('tables table triggers events open');
const fromOrIn = words('from in');

const nameAt = (statement: StatementText, at: number): string | null => {
  const token = statement.tokens[at];
  return token?.kind === 'word' || token?.kind === 'quoted' ? token.text : null;
};

function pathEnd(statement: StatementText, at: number): number {
  let end = at + 1;
  while (
    statement.symbol(end) === '.' &&
    (nameAt(statement, end + 1) !== null || statement.symbol(end + 1) === '*')
  )
    end += 2;
  return end;
}

function referenceAt(statement: StatementText, from: number, use: Use): TableReference[] {
  const first = nameAt(statement, from);
  if (first === null) return [];
  const end = pathEnd(statement, from);
  const table = end === from + 1 ? null : nameAt(statement, from + 2);
  return [{ database: table === null ? null : first, table: table ?? first, use, from, to: end }];
}

export function tableReferences(statement: StatementText): readonly TableReference[] {
  if (otherVerbs.has(statement.word(0))) return [];
  return [...subjects(statement), ...inClauses(statement)];
}

/** Returns the database whose objects a SHOW lists (null if current), or undefined for other statements. */
export function shownDatabase(statement: StatementText): string | null | undefined {
  if (statement.word(0) !== 'show') return undefined;
  const subject = showSubject(statement);
  if (statement.word(subject) === 'create' && /^(database|schema)$/.test(statement.word(subject + 1)))
    return nameAt(statement, statement.tokens.length - 1) ?? undefined;
  if (!shownPerDatabase.has(statement.word(subject))) return undefined;
  const at = [subject + 1, subject + 2].find(index => fromOrIn.has(statement.word(index)));
  return at === undefined ? null : nameAt(statement, at + 1);
}

function showSubject(statement: StatementText): number {
  let at = 1;
  while (/^(full|extended|global|session|local)$/.test(statement.word(at))) at++;
  return at;
}

function subjects(statement: StatementText): TableReference[] {
  const end = statement.tokens.length;
  const one = (start: number, use: Use): TableReference[] => {
    let at = start;
    while (/^(if|not|exists)$/.test(statement.word(at)) && statement.symbol(at + 1) !== '.') at++;
    return referenceAt(statement, at, use);
  };
  const verb = statement.word(0);
  if (verb === 'show') return shownTable(statement);
  if (verb === 'truncate') return one(statement.word(1) === 'table' ? 2 : 1, 'change');
  if (verb === 'describe' || verb === 'desc' || verb === 'explain') {
    let at = 1;
    while (explainOptions.has(statement.word(at)) && statement.symbol(at + 1) !== '.')
      at += statement.word(at) === 'format' ? 3 : 1;
    return explainable.has(statement.word(at)) ? [] : one(at, 'read');
  }
  if (!/^(create|drop|alter|rename|lock|analyze|optimize)$/.test(verb)) return [];
  const kindAt = statement.find(1, end, ...objectKinds);
  const kind = statement.word(kindAt);
  if (kind === 'index') return one(statement.find(kindAt, end, 'on') + 1, 'change');
  if (!/^(tables?|view|trigger)$/.test(kind)) return [];
  if (verb === 'create') return one(kindAt + 1, 'create');
  return statement.list(kindAt + 1, end).flatMap(([from, until], index) => {
    if (verb === 'rename')
      return [...one(from, 'change'), ...one(statement.find(from, until, 'to') + 1, 'create')];
    if (verb !== 'alter') return one(from, verb === 'drop' ? 'drop' : 'change');
    const altered = index === 0 ? one(from, 'change') : [];
    const next = statement.find(altered[0]?.to ?? from, until, 'rename') + 1;
    if (next > until || /^(column|index|key)$/.test(statement.word(next))) return altered;
    return [...altered, ...one(/^(to|as)$/.test(statement.word(next)) ? next + 1 : next, 'create')];
  });
}

/** SHOW CREATE TABLE t, and SHOW COLUMNS or INDEX FROM t [FROM database]. */
function shownTable(statement: StatementText): TableReference[] {
  const subject = showSubject(statement);
  const creates = statement.word(subject) === 'create' && /^(table|view)$/.test(statement.word(subject + 1));
  if (!creates && !shownPerTable.has(statement.word(subject))) return [];
  return referenceAt(statement, subject + 2, 'read').map(reference =>
    fromOrIn.has(statement.word(reference.to))
      ? { ...reference, database: nameAt(statement, reference.to + 1) }
      : reference,
  );
}

/** Finds the tables in queries and writes at any depth, after REFERENCES, and in three-part column names. */
function inClauses(statement: StatementText): TableReference[] {
  const found: TableReference[] = [];
  const commonTables = new Set<string>();
  const outer: Level[] = [];
  let level: Level = { from: null, list: null, next: null };
  for (let at = 0; at < statement.tokens.length; at++) {
    const symbol = statement.symbol(at);
    const name = nameAt(statement, at);
    if (symbol === '(') {
      outer.push({ ...level, next: null });
      level = { from: null, list: level.next, next: level.next };
    } else if (symbol === ')') level = outer.pop() ?? level;
    else if (name === null) level.next = symbol === ',' ? level.list : null;
    else {
      const end = pathEnd(statement, at);
      const keywordEnd = end === at + 1 ? readKeyword(statement, at, level) : at;
      if (keywordEnd > at) {
        at = keywordEnd - 1;
        continue;
      }
      if (level.next !== null) found.push(...referenceAt(statement, at, level.next));
      else if (end >= at + 5) found.push(...referenceAt(statement, at, 'column'));
      else if (definesCommonTable(statement, end)) commonTables.add(name.toLowerCase());
      level.next = null;
      at = end - 1;
    }
  }
  const isCommon = ({ database, table, use }: TableReference): boolean =>
    database === null && use === 'read' && commonTables.has(table.toLowerCase());
  return found.filter(each => !isCommon(each));
}

/** Whether `[(columns)] AS (` follows a name. */
function definesCommonTable(statement: StatementText, after: number): boolean {
  const at = statement.symbol(after) === '(' ? statement.partner(after) + 1 : after;
  return statement.word(at) === 'as' && statement.symbol(at + 1) === '(';
}

/** Updates `level` for the keyword at `at` and returns the index after it, or `at` for any other token. */
function readKeyword(statement: StatementText, at: number, level: Level): number {
  const word = statement.word(at);
  const before = statement.word(at - 1);
  const expect = (next: Use | null, list: Use | null): number => {
    level.next = next;
    level.list = list;
    // Skip the conflict clause of SQLite's INSERT OR IGNORE, UPDATE OR REPLACE and the like.
    return next === 'change' && statement.word(at + 1) === 'or' ? at + 3 : at + 1;
  };
  switch (word) {
    case 'select':
      level.from = 'read';
      return expect(null, null);
    case 'with':
      return expect(null, null);
    case 'delete':
      if (before !== 'on') level.from = 'change';
      return at + 1;
    case 'from':
      if (level.from === null || before === 'distinct') return at + 1;
      if (statement.word(at + 1) === 'dual' && statement.symbol(at + 2) !== '.') return at + 2;
      return expect(level.from, level.from);
    case 'join':
      return expect('read', 'read');
    case 'using':
      // Tables follow USING in DELETE FROM t USING ….
      return level.from === 'change' && statement.symbol(at + 1) !== '(' ? expect('read', 'read') : at;
    case 'straight_join':
      return level.list === null ? at + 1 : expect('read', 'read');
    case 'update':
      if (notBeforeUpdateVerb.has(before)) return expect(null, null);
      level.from = 'read';
      return expect('change', 'change');
    case 'insert':
    case 'replace':
      return statement.symbol(at + 1) === '(' || before === 'or' ? at + 1 : expect('change', null);
    case 'references':
      return expect('change', null);
    default:
  }
  if (indexHints.has(word) && /^(index|key)$/.test(statement.word(at + 1))) {
    // The hint may contain FOR JOIN or FOR ORDER BY, which start no clause here.
    const open = [2, 4, 5].find(ahead => statement.symbol(at + ahead) === '(');
    return at + (open ?? 1);
  }
  if (level.next !== null && modifiers.has(word)) return at + 1;
  // WINDOW, RETURNING and DUPLICATE are not reserved, so a table or an alias may have such a name.
  const isName =
    /^(window|returning|duplicate)$/.test(word) && (level.next !== null || statement.symbol(at + 1) === ',');
  return listEnds.has(word) && !isName ? expect(null, null) : at;
}
