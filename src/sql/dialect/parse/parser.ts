/** The cursor shared by the grammar's functions. It bounds recursion and records what later stages need. */
import type { ObError } from '../../../base/errors.ts';
import { dialectNestingMax } from '../../limits.ts';
import { pastLimit, statementLimits } from '../../statement-size.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import type { Name, TableName } from './tree.ts';

export const wordSet = (words: string): ReadonlySet<string> => new Set(words.trim().split(/\s+/));

/** Reserved in both MySQL and SQLite. Any other word may be a name. */
const reserved = wordSet(`
  all and as between case collate default distinct else except exists from group having in intersect into is join limit not null on or
  order select set table then union using values when where`);

/** After a table or a select item, these begin a clause instead of being an alias. */
const clauseWords = wordSet(
  'cross for force full ignore indexed inner left lock natural partition returning right straight_join use',
);

/** The words that a name must be quoted for. */
export const reservedWords: readonly string[] = [...reserved, ...clauseWords];

export class Parser extends TokenCursor {
  /** Every table that the statement names, and the names of its common table expressions in lower case. */
  readonly tables: TableName[] = [];
  readonly commonTables = new Set<string>();
  /** The strongest of the statement's FOR UPDATE, FOR SHARE and LOCK IN SHARE MODE. */
  locks: 'update' | 'share' | undefined;
  #depth = 0;

  override error(): ObError {
    return this.statement.queryErrorAt(this.at);
  }

  /** Throws OBS_SQL_NOT_SUPPORTED if the text nests too deeply. A pair of parentheses may take two levels. */
  nested<Result>(parse: () => Result): Result {
    if (++this.#depth > 2 * dialectNestingMax) throw pastLimit(statementLimits.nesting);
    const result = parse();
    this.#depth--;
    return result;
  }

  inParentheses<Result>(parse: (parser: Parser) => Result): Result {
    this.expectSymbol('(');
    const result = this.nested(() => parse(this));
    this.expectSymbol(')');
    return result;
  }

  /** Parses `(a, b)` or `()`. */
  parenthesisedList<Item>(parse: (parser: Parser) => Item): Item[] {
    return this.inParentheses(() => (this.symbol() === ')' ? [] : this.list(parse)));
  }

  get isAtName(): boolean {
    const token = this.peek();
    if (token?.kind === 'string') return this.symbol(1) === '.';
    if (token?.kind !== 'word') return token?.kind === 'quoted' || this.symbol() === '[';
    return !reserved.has(token.lower) || this.symbol(1) === '.';
  }

  identifier(): Name {
    if (!this.isAtName) throw this.error();
    return this.anyName();
  }

  /** Also a reserved word, as after a dot. SQLite takes a string for a name too. */
  anyName(): Name {
    const token = this.peek();
    if (token !== undefined && this.takeSymbol('[')) {
      // SQLite also quotes names with brackets.
      while (!this.done && this.symbol() !== ']') this.at++;
      const text = this.statement.text.slice(token.end, this.peek()?.start);
      this.expectSymbol(']');
      return { kind: 'quoted', text };
    }
    if (token?.kind === 'string') return { kind: 'quoted', text: this.string() };
    if (token?.kind !== 'word' && token?.kind !== 'quoted') throw this.error();
    this.at++;
    return token;
  }

  /** `a`, `t.a` or `db.t.a`. It stops before `.*`. */
  path(): Name[] {
    const path = [this.identifier()];
    while (path.length < 3 && this.symbol(1) !== '*' && this.takeSymbol('.')) path.push(this.anyName());
    return path;
  }

  /** An optional `(a, b)`. */
  columnNames(): Name[] {
    return this.symbol() === '(' ? this.parenthesisedList(() => this.identifier()) : [];
  }

  alias(): Name | null {
    const isMarked = this.take('as');
    if (this.peek()?.kind === 'string') return this.anyName();
    const beginsClause = clauseWords.has(this.word()) || (this.word() === 'window' && this.word(2) === 'as');
    return isMarked || (this.isAtName && !beginsClause) ? this.identifier() : null;
  }

  /** Whether a query begins here. */
  get isAtQuery(): boolean {
    const word = this.word();
    if (word === 'values') return this.word(1) === 'row' || this.#isAtRows();
    return word === 'select' || (word === 'with' && this.symbol(1) === '');
  }

  /** True if this parenthesis holds a query, as in `((SELECT 1) UNION SELECT 2)`, not `((SELECT 1) + 2)`. */
  get isAtSubquery(): boolean {
    const { at, statement } = this;
    while (this.symbol() === '(' && this.symbol(1) === '(') {
      const next = statement.partner(this.at + 1) + 1;
      if (
        statement.symbol(next) !== ')' &&
        !/^(union|except|intersect|order|limit)$/.test(statement.word(next))
      )
        break;
      this.at++;
    }
    const isQuery = this.takeSymbol('(') && this.isAtQuery;
    this.at = at;
    return isQuery;
  }

  /** SQLite's `VALUES (…)`, as opposed to the function `VALUES(column)`. */
  #isAtRows(): boolean {
    const kind = this.peek(2)?.kind;
    const isColumn =
      (kind === 'word' || kind === 'quoted') &&
      this.symbol(3) === ')' &&
      !/^(null|true|false)$/.test(this.word(2));
    return this.symbol(1) === '(' && !isColumn;
  }
}
