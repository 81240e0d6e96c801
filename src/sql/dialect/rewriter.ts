/**
 * Rewrites queries and expressions into SQLite's dialect in one left-to-right pass: literals, names, operators, functions,
 * select lists and table references. Constructs with no SQLite equivalent are rejected by name; unknown tokens pass through
 * for SQLite to check. Result columns keep their MySQL names: a rewritten select item gets its original text as an alias.
 */
import { ObError } from '../../base/errors.ts';
import type { ValueType } from '../../builtins/values/value-type.ts';
import { rewriteStepsMax } from '../limits.ts';
import type { ResultType } from '../plan.ts';
import type { MentionedViews } from '../views/view-names.ts';
import { addArithmetic, losesDigits } from './arithmetic.ts';
import type { AssignedColumns } from './assigned-columns.ts';
import { rewriteCall } from './calls.ts';
import { addSortKeys } from './column-comparisons.ts';
import { ColumnScope } from './column-scope.ts';
import { addChanges, type Change, convertedOperand } from './comparisons.ts';
import { type ExactNumber, ExactNumbers } from './exact-numbers.ts';
import { typeOf } from './expression-types.ts';
import { type Fragment, joined, quoteBytes, quoteName, quoteText, sql, trimmed } from './print/fragment.ts';
import { bareFunctions } from './functions.ts';
import { ungroupedColumn } from './grouping.ts';
import { aggregates, type ItemNames, itemUses, namesForHaving } from './having.ts';
import { IndexedExpressions } from './indexed-expressions.ts';
import { virtualTable } from './session/information-schema.ts';
import type { Token } from './lex/lexer.ts';
import { binaryPattern } from './like-binary.ts';
import { isColumn } from './name-origins.ts';
import { beginsOperand, type ItemOf, readOperand } from './operands.ts';
import {
  rewriteArrow,
  rewriteExclusiveOr,
  rewriteInterval,
  rewriteLike,
  rewriteNegation,
  rewriteRemainder,
} from './operators.ts';
import { Output } from './output.ts';
import { predicateChange } from './predicates.ts';
import {
  fromClauseEnds,
  introducedLiterals,
  namingCalls,
  notSupportedWords,
  quotedWords,
  selectListEnds,
  selectModifiers,
  tableIntroducers,
} from './rewrite-words.ts';
import { mayHaveManyRows, onlyRow } from './scalar-subqueries.ts';
import { aliasBreakers, isCountOfTable, isPlainColumn } from './select-items.ts';
import { SelectList } from './select-list.ts';
import { localTime, zonedWords } from './session-zone.ts';
import type { ShapeLookup } from './bind/shape-lookup.ts';
import type { StatementText } from './lex/statement-text.ts';
import {
  indexHintEnd,
  isCompoundMember,
  isEndlessLimit,
  isOneOperand,
  isReadName,
  lockingClauseEnd,
  standsAsTable,
} from './token-roles.ts';
import { tableReferences } from './lex/table-references.ts';

const comparesJson = /^(=|<=>|<>|!=|<=?|>=?|in|between)$/;

const assignmentEnds = new Set(['where', 'from', 'returning', 'order', 'limit']);

const notSupported = (what: string): ObError => new ObError('OBS_SQL_NOT_SUPPORTED', { what });

export interface RewriteNotes {
  /** FOR UPDATE or LOCK IN SHARE MODE stood there */
  locking: boolean;
  /** the outermost select items whose type SQLite does not know; null until that list is read */
  resultTypes: readonly ResultType[] | null;
}

export class Rewriter {
  readonly statement: StatementText;
  readonly notes: RewriteNotes = { locking: false, resultTypes: null };
  /** `VALUES(c)` means the row that could not be inserted; the value of this is its name for SQLite */
  upsertRow: string | null = null;
  /** what is rewritten is assigned to a column, in UPDATE or ON DUPLICATE KEY UPDATE, and not by a query inside */
  assigns = false;
  /** those the SET that is rewritten has behind it */
  assigned: AssignedColumns | null = null;
  /** qualifiers with another name in SQLite (`new` of INSERT … AS new is `excluded`) */
  readonly qualifiers = new Map<string, string>();

  /** in a HAVING, outside of aggregates and of queries inside */
  #itemNames: ItemNames | null = null;
  /** what comparisons need of tokens to come */
  readonly #changes = new Map<number, Change>();
  #depth = 0;
  #steps = 0;
  #tableStarts: ReadonlySet<number> | undefined;
  #views: MentionedViews = { kind: null, unqualified: false };

  /** the session's time zone; undefined for UTC, and for the text of a schema */
  readonly zone: string | undefined;
  /** the types of the columns that take the rows of the outermost query; null: they go to the client */
  insertedTypes: readonly (ValueType | undefined)[] | null = null;
  /** what is rewritten goes into a strict column, so a zero divisor or text that is no number must be reported */
  checksOperands = false;
  /** only SQLite's own functions should be used, as in the text of a schema */
  isPortable: boolean;
  readonly indexed: IndexedExpressions = new IndexedExpressions(this);
  readonly #items: SelectList;
  readonly scope: ColumnScope | null;
  readonly #exact: ExactNumbers | null;
  /** where the operand begins that is being rewritten inside its rounding */
  #rounding = -1;

  /** Without `shapeOf`, as for the text of a schema, nothing depends on the types of columns. */
  constructor(statement: StatementText, shapeOf?: ShapeLookup) {
    this.statement = statement;
    this.scope = shapeOf === undefined ? null : new ColumnScope(statement, shapeOf);
    this.isPortable = this.scope?.isPortable ?? true;
    this.zone = this.isPortable ? undefined : statement.timeZone;
    this.#items = new SelectList(this, this.scope);
    this.#exact = this.scope === null ? null : new ExactNumbers(this.scope);
  }

  get depth(): number {
    return this.#depth;
  }

  nested(rewrite: () => Fragment): Fragment {
    const [names, { assigns }] = [this.#itemNames, this];
    this.#depth++;
    const inner = rewrite();
    this.#depth--;
    [this.#itemNames, this.assigns] = [names, assigns];
    return inner;
  }

  portably(rewrite: () => Fragment): Fragment {
    const { isPortable } = this;
    this.isPortable = true;
    try {
      return rewrite();
    } finally {
      this.isPortable = isPortable;
    }
  }

  /** The whole statement, with the virtual schemas it names. */
  rangeWithViews(views: MentionedViews): Fragment {
    this.#views = views;
    return this.range(0, this.statement.tokens.length);
  }

  range(from: number, to: number): Fragment {
    const output = new Output();
    const itemOf: ItemOf = name =>
      this.#itemNames?.get(this.statement.tokens[name]?.text.toLowerCase() ?? '');
    let tablesFollow = false;
    let isSet = false;
    let at = from;
    while (at < to) {
      const token = this.statement.tokens[at];
      if (token === undefined) break;
      this.#steps++;
      if (token.kind === 'word') {
        if (tableIntroducers.has(token.lower)) tablesFollow = true;
        else if (fromClauseEnds.has(token.lower)) tablesFollow = false;
        if (token.lower === 'set') isSet = true;
        else if (assignmentEnds.has(token.lower)) isSet = false;
        if (token.lower === 'order' && this.scope !== null && this.statement.word(at + 1) === 'by')
          addSortKeys(this.#changes, this.scope, [from, to], at);
      }
      // the `=` behind a column that is assigned compares nothing
      const isAssigned =
        isSet && (this.statement.word(at - 1) === 'set' || this.statement.symbol(at - 1) === ',');
      const begins = !isAssigned && at + 1 < to && (at === from || beginsOperand(this.statement, at));
      const operand = begins ? readOperand(this.statement, at, to, itemOf) : null;
      const predicate = operand === null ? undefined : predicateChange(this, operand, to);
      if (operand !== null && predicate === undefined) {
        addChanges(this.#changes, this.statement, operand, to, itemOf, this.scope);
        if (!this.#changes.has(at))
          addArithmetic(this.#changes, this, [at, operand.end], at === this.#rounding);
      }
      const change = predicate ?? this.#changes.get(at);
      if (change === undefined) {
        at = this.#step(at, to, token, output, tablesFollow);
      } else {
        if (predicate === undefined) this.#changes.delete(at);
        const spaced = token.spaced || token.kind === 'symbol';
        output.pushOperand(spaced, this.#changed(at, change));
        at = change.end;
      }
    }
    if (Math.max(this.#steps, output.pieces.length) > rewriteStepsMax(this.statement.tokens.length))
      throw notSupported('expressions that are nested this deeply');
    return output.pieces;
  }

  /** The fraction digits of the tokens [from, to); 0 unless they are known to be a DECIMAL of that scale. */
  scaleOf(from: number, to: number): number {
    const number = this.#exact?.of(from, to);
    return number?.open === true ? 0 : (number?.scale ?? 0);
  }

  hasFraction(from: number, to: number): boolean {
    return (this.#exact?.of(from, to)?.scale ?? 0) > 0;
  }

  typeOf(from: number, to: number): ValueType | undefined {
    return this.scope === null ? undefined : typeOf(this.scope, from, to);
  }

  /** The sort keys after the ORDER BY at `order`, inside a call. */
  sortKeys(order: number, to: number): Fragment {
    if (this.scope !== null) addSortKeys(this.#changes, this.scope, [order, to], order);
    return trimmed(this.range(order + 2, to));
  }

  /** A lone name is not asked about, so that it needs no table. */
  exactNumber(from: number, to: number): ExactNumber | null {
    return isPlainColumn(this.statement, from, to) ? null : (this.#exact?.of(from, to) ?? null);
  }

  #changed(at: number, change: Change): Fragment {
    if ('text' in change) return [change.text];
    if ('rewrite' in change) return change.rewrite();
    if (!('around' in change)) return convertedOperand(this, at, change);
    if (change.rounds === true) this.#rounding = at;
    const value = trimmed(this.range(at, change.end));
    this.#rounding = -1;
    return sql`${change.around[0]}${value}${change.around[1]}`;
  }

  #step(at: number, to: number, token: Token, output: Output, tablesFollow: boolean): number {
    switch (token.kind) {
      case 'word':
        return this.#word(at, to, token, output, tablesFollow);
      case 'quoted':
        return this.#path(at, to, token, output, tablesFollow);
      case 'string':
        return this.#string(at, to, token, output);
      case 'blob':
        output.pushOperand(token.spaced, [quoteBytes(token.bytes ?? new Uint8Array())]);
        return at + 1;
      case 'number':
        if (losesDigits(token.text)) this.statement.warnOnce(new ObError('OBS_SQL_DECIMAL_ROUNDED'));
        output.pushOperand(token.spaced, [isEndlessLimit(this.statement, at) ? '-1' : token.text]);
        return at + 1;
      case 'parameter':
        output.pushOperand(token.spaced, [{ kind: 'client', index: this.statement.parameterNumber(at) }]);
        return at + 1;
      case 'user-variable':
        if (this.statement.symbol(at + 1) === ':=') throw notSupported('assigning variables inside a query');
        output.pushOperand(token.spaced, [
          { kind: 'session', value: { kind: 'user-variable', name: token.text.toLowerCase() } },
        ]);
        return at + 1;
      case 'system-variable':
        output.pushOperand(token.spaced, [
          { kind: 'session', value: { kind: 'system-variable', name: token.text.toLowerCase() } },
        ]);
        return at + 1;
      case 'symbol':
        return this.#symbol(at, to, token, output, tablesFollow);
    }
  }

  #symbol(at: number, to: number, token: Token, output: Output, tablesFollow: boolean): number {
    const { statement } = this;
    switch (token.text) {
      case '(': {
        const close = statement.partner(at);
        const inner = this.nested(() => this.range(at + 1, close));
        const compound = isCompoundMember(this.statement, at);
        const isChecked = mayHaveManyRows(statement, at, tablesFollow) && !this.isPortable;
        const value = isChecked ? onlyRow(inner) : sql`(${inner})`;
        output.pushOperand(token.spaced, compound ? sql`SELECT * FROM (${inner})` : value);
        return close + 1;
      }
      case '+':
      case '-':
        if (statement.word(at + 1) === 'interval' && output.operandFrom >= 0)
          return rewriteInterval(this, at, to, token.text, output);
        break;
      case '/':
        // SQLite drops the remainder of whole numbers
        return this.#operator(at, output, '* 1.0 /');
      case '->':
        // SQLite's gives JSON text, which equals no SQL value: MySQL compares the value itself.
        if (comparesJson.test(statement.symbol(at + 2) || statement.word(at + 2)))
          return this.#operator(at, output, '->>');
        break;
      case '%':
        return rewriteRemainder(this, at, to, token, output);
      case '&&':
        return this.#operator(at, output, 'AND');
      case '||':
        if (statement.pipesAsConcat) break;
        return this.#operator(at, output, 'OR');
      case '<=>':
        return this.#operator(at, output, 'IS');
      case '!':
        return rewriteNegation(this, at, to, output);
      case '^':
        return rewriteExclusiveOr(this, at, to, output);
      case ':=':
        throw notSupported('the operator :=');
      case '{':
        throw notSupported('ODBC escapes');
      default:
    }
    output.pushOperator(token.spaced, token.text);
    return at + 1;
  }

  #operator(at: number, output: Output, text: string): number {
    output.pushOperator(true, text);
    if (this.statement.tokens[at + 1]?.spaced === false) output.push(false, [' ']);
    return at + 1;
  }

  #string(at: number, to: number, token: Token, output: Output): number {
    const { statement } = this;
    let value = token.text;
    let next = at + 1;
    while (next < to && statement.tokens[next]?.kind === 'string')
      value += statement.tokens[next++]?.text ?? '';
    output.pushOperand(token.spaced, [quoteText(value)]);
    return next;
  }

  #word(at: number, to: number, token: Token, output: Output, tablesFollow: boolean): number {
    const { statement } = this;
    const word = token.lower;
    if (statement.symbol(at - 1) !== '.' && statement.symbol(at + 1) !== '.') {
      if (statement.symbol(at + 1) === '(') {
        if (word === 'operator' && /^(\|\||\/)$/.test(statement.symbol(at + 2))) {
          // SQLite's own, as SHOW CREATE writes it
          output.pushOperator(token.spaced, statement.symbol(at + 2));
          return statement.partner(at + 1) + 1;
        }
        const names = this.#itemNames;
        if (aggregates.has(word)) this.#itemNames = null;
        const call = rewriteCall(this, at);
        this.#itemNames = names;
        if (call !== null) {
          output.pushOperand(token.spaced, call);
          return statement.partner(at + 1) + 1;
        }
      }
      const end = this.#keyword(at, to, word, token, output);
      if (end > at) return end;
    }
    return this.#path(at, to, token, output, tablesFollow);
  }

  /** Keywords with a meaning of their own; the unchanged index when `word` is none. */
  #keyword(at: number, to: number, word: string, token: Token, output: Output): number {
    const { statement } = this;
    const refused = notSupportedWords[word];
    if (refused !== undefined && Object.hasOwn(notSupportedWords, word)) throw notSupported(refused);
    const zoned = this.zone === undefined ? undefined : zonedWords.get(word)?.([], this.zone);
    const bare = zoned ?? bareFunctions.get(word);
    if (bare !== undefined) {
      output.pushOperand(token.spaced, bare);
      return at + 1;
    }
    const next = statement.word(at + 1);
    switch (word) {
      case 'select':
        return this.#select(at, to, token, output);
      case 'having':
        return this.#having(at, to, token, output);
      case 'div':
        output.pushDivision(statement.tokens[at + 1]?.spaced === true);
        return at + 1;
      case 'case':
        output.openCase(token.spaced, token.text);
        return at + 1;
      case 'end':
        output.closeCase(token.spaced, token.text);
        return at + 1;
      case 'distinct':
        if (statement.word(at - 1) === 'union') return at + 1;
        break;
      case 'mod':
        return this.#operator(at, output, '%');
      case 'straight_join':
        return this.#operator(at, output, 'JOIN');
      case 'binary':
        output.compareNextAsBytes();
        return at + 1;
      case 'like': {
        const binary = binaryPattern(statement, at);
        if (binary === null) return rewriteLike(this, at, to, token, output);
        output.pushOperator(token.spaced, 'GLOB');
        output.pushOperand(true, [quoteText(binary.pattern)]);
        return binary.end;
      }
      case 'from':
        if (next !== 'dual') break;
        return at + 2;
      case 'use':
      case 'force':
      case 'ignore':
        if (next !== 'index' && next !== 'key') break;
        return indexHintEnd(this.statement, at);
      case 'for':
        if (next !== 'update' && next !== 'share') break;
        return this.#lockingClause(at + 2, to);
      case 'lock':
        if (next !== 'in' || statement.word(at + 2) !== 'share') break;
        return this.#lockingClause(at + 4, to);
      case 'collate':
        return this.#collation(at, token, output);
      case 'null':
      case 'true':
      case 'false':
        output.pushOperand(token.spaced, [token.text]);
        return at + 1;
      case 'interval':
        throw statement.errorAt(at);
      default:
        if (introducedLiterals.has(word) && statement.tokens[at + 1]?.kind === 'string') return at + 1;
    }
    return at;
  }

  #having(at: number, to: number, token: Token, output: Output): number {
    const end = this.statement.find(at + 1, to, selectListEnds);
    const names = namesForHaving(this.statement, at);
    for (const use of itemUses(this.statement, names, at + 1, end)) this.scope?.aliases.set(...use);
    output.push(token.spaced, [token.text]);
    output.push(true, trimmed(this.#rangeNaming(names, at + 1, end)));
    output.operandFrom = -1;
    return end;
  }

  #rangeNaming(names: ItemNames | null, from: number, to: number): Fragment {
    const before = this.#itemNames;
    this.#itemNames = names;
    const fragment = this.range(from, to);
    this.#itemNames = before;
    return fragment;
  }

  #lockingClause(at: number, to: number): number {
    this.notes.locking = true;
    return lockingClauseEnd(this.statement, at, to);
  }

  #collation(at: number, token: Token, output: Output): number {
    const name = this.statement.tokens[at + 1];
    if (name === undefined) throw this.statement.errorAt(at + 1);
    const collation = collationOf(name.text);
    output.push(token.spaced, [`COLLATE ${collation}`]);
    return at + 2;
  }

  /** A name, qualified or not. A table's database is dropped; `other-databases.ts` has checked it. */
  #path(at: number, to: number, token: Token, output: Output, tablesFollow: boolean): number {
    const { statement } = this;
    const parts: Token[] = [token];
    let next = at + 1;
    while (next + 1 < to && statement.symbol(next) === '.') {
      const part = statement.tokens[next + 1];
      if (part?.kind !== 'word' && part?.kind !== 'quoted') break;
      parts.push(part);
      next += 2;
    }
    const item = parts.length === 1 ? this.#itemNames?.get(token.text.toLowerCase()) : undefined;
    if (item !== undefined) {
      output.pushOperand(token.spaced, sql`(${trimmed(this.#rangeNaming(null, ...item))})`);
      return next;
    }
    const assigned = this.#assignedValue(at, parts);
    if (assigned !== null) {
      output.pushOperand(token.spaced, this.inSessionZone(assigned, at, next));
      return next;
    }
    const isTable =
      parts.length === 2 ? this.#isQualifiedTable(at) : tablesFollow && standsAsTable(this.statement, at);
    const virtual = isTable
      ? virtualTable(parts, next < to ? statement.tokens[next] : undefined, this.#views)
      : null;
    if (virtual !== null) {
      output.pushOperand(token.spaced, virtual);
      return next;
    }
    const shown = parts.length === 3 || (parts.length === 2 && isTable) ? parts.slice(1) : parts;
    const names = shown.map(part =>
      part.kind === 'quoted' || quotedWords.has(part.lower) ? quoteName(part.text) : part.text,
    );
    const qualifier = names.length > 1 ? this.qualifiers.get(shown[0]?.text.toLowerCase() ?? '') : undefined;
    if (qualifier !== undefined) names[0] = qualifier;
    const name = [names.join('.')];
    const arrow =
      statement.symbol(next).startsWith('->') && next + 1 < to ? rewriteArrow(this, name, at, next) : null;
    if (arrow !== null) {
      output.pushOperand(token.spaced, arrow);
      return next + 2;
    }
    const isRead =
      this.zone !== undefined && !isTable && at !== this.#items.storedItem && isReadName(this.statement, at);
    output.pushOperand(token.spaced, isRead ? this.inSessionZone(name, at, next) : name);
    return next;
  }

  /** `value` as the session reads it, if the tokens [from, to) name a TIMESTAMP column. */
  inSessionZone(value: Fragment, from: number, to: number): Fragment {
    if (this.zone === undefined) return value;
    const [origin] = this.scope?.origins(from, to) ?? [];
    return isColumn(origin) && origin.type.kind === 'timestamp' ? localTime(value, this.zone) : value;
  }

  /** What SET has given the column before; null for every other name, and for words that are none. */
  #assignedValue(at: number, parts: readonly Token[]): Fragment | null {
    if (this.assigned === null) return null;
    const { statement } = this;
    if (parts.length === 1) {
      const isKeyword = aliasBreakers.has(statement.word(at)) || statement.symbol(at + 1) === '(';
      const isOther = statement.symbol(at - 1) === '(' && namingCalls.has(statement.word(at - 2));
      if (isKeyword || isOther) return null;
    }
    return this.assigned.read(
      parts.map(({ text }) => text),
      !this.assigns,
    );
  }

  /** By the same scan that the check of databases uses, so that no unchecked qualifier is dropped. */
  #isQualifiedTable(at: number): boolean {
    this.#tableStarts ??= new Set(tableReferences(this.statement).map(({ from }) => from));
    return this.#tableStarts.has(at);
  }

  arguments(from: number, to: number): Fragment[] {
    return this.statement.list(from, to).map(([start, end]) => this.argument(start, end));
  }

  /** In brackets unless it is one operand, so that an operator around it cannot split it. */
  argument(start: number, end: number): Fragment {
    const fragment = trimmed(this.range(start, end));
    return isOneOperand(this.statement, start, end) ? fragment : sql`(${fragment})`;
  }

  #select(at: number, to: number, token: Token, output: Output): number {
    const { statement } = this;
    this.assigns = false;
    this.#itemNames = null;
    output.push(token.spaced, [token.text]);
    let next = at + 1;
    for (; selectModifiers.has(statement.word(next)) && next < to; next++) {
      const modifier = statement.word(next);
      if (modifier === 'distinct' || modifier === 'distinctrow') output.push(true, ['DISTINCT']);
    }
    const end = statement.find(next, to, selectListEnds);
    const isCounted =
      this.#depth > 0 && statement.word(0) !== 'create' && isCountOfTable(statement, next, end, to);
    const counted = isCounted ? this.range(end, to) : null;
    const ranges = statement.list(next, end);
    const items = ranges.map(([start, stop], index) => this.#items.rewrite(start, stop, index, counted));
    if (this.#depth === 0) this.#items.noteResultTypes(ranges);
    const column = this.scope === null ? undefined : ungroupedColumn(this.scope, ranges, to);
    if (column !== undefined) statement.warnOnce(new ObError('OBS_SQL_UNGROUPED_COLUMN', { column }));
    output.push(true, joined(items, ', '));
    output.operandFrom = -1;
    return counted === null ? end : to;
  }
}

/** MySQL's collation as one of SQLite's: `_bin` compares bytes, the others ignore the case of ASCII letters. */
export const collationOf = (name: string): 'BINARY' | 'NOCASE' =>
  /_ci$/i.test(name) || /^nocase$/i.test(name) ? 'NOCASE' : 'BINARY';
