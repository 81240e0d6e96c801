/**
 * Binds expressions: resolves their names, finds the operation of each call, and infers types. A name or a
 * function that it does not know is left for SQLite to resolve or to refuse.
 */
import { expressionHeightMax } from '../../limits.ts';
import type { TableShape } from '../../plan.ts';
import { scaleVariable } from '../../session-settings.ts';
import { pastLimit, statementLimits } from '../../statement-size.ts';
import type { MentionedViews } from '../../views/view-names.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import type { Arguments } from '../operations/operation.ts';
import { operationOf } from '../operations/table.ts';
import type * as syntax from '../parse/tree.ts';
import type { CallClauses, Expression, Name, SortKey, Window } from '../parse/tree.ts';
import { nameSql, quoteName, textOf } from '../print/fragment.ts';
import { bindQuery, type QueryUse } from './queries.ts';
import { columnValue, fieldOf, fieldsNamed, lower, type Scope } from './scope.ts';
import type { ShapeLookup } from './shape-lookup.ts';
import { asDoubleLiteral, type SelectItem, type Source, type Value } from './typed-tree.ts';
import {
  bigint,
  binary,
  boolean,
  type Collation,
  decimal,
  double,
  integer,
  nullType,
  orNull,
  precisionMax,
  someNumber,
  type SqlType,
  text,
  unknown,
} from './types.ts';
import type { Cell } from '../../../base/cell.ts';
import type { ParameterKind } from '../../parameter-kinds.ts';
import { checkingBytes, checkingDigits, refuseInexactOperands } from '../differences/operands.ts';
import { isPortableCall } from '../differences/portable-calls.ts';
import { defaultSqlMode } from '../session/variables.ts';

export interface BindOptions {
  /** Without it, no name has a type. */
  readonly shapeOf?: ShapeLookup | undefined;
  readonly views?: MentionedViews | undefined;
  /** The collation of literals and parameters. */
  readonly collation?: Collation | undefined;
  /** True if sql_mode is not strict, so that INSERT may omit a column that has no default. */
  readonly isLenient?: boolean;
  /** True if the client lacks CLIENT_FOUND_ROWS, so that a row counts as affected only if it changes. */
  readonly countsChangedRows?: boolean;
  /** Returns the kind of the value that is bound, if there is one. */
  readonly kindOf?: ((placeholder: syntax.Placeholder) => ParameterKind | undefined) | undefined;
  /** Returns a session variable that the client has set. */
  readonly setting?: (name: string) => Cell | undefined;
  /** The session's time zone, or undefined for UTC. */
  readonly zone?: string | undefined;
  /** The table that the NEW and OLD rows belong to, in the body of a trigger. */
  readonly triggerTable?: string;
  /** True in a write, a trigger, and a query that fills a new table. */
  readonly isWrite?: boolean;
  /** In a trigger, the zeros that the sql_mode of its creation keeps out of dates. */
  readonly refusedZeros?: number | undefined;
  /** True if the query defines a view. */
  readonly isView?: true;
  /** True for the expression of a check, a generated column, a default or a key. */
  readonly definesTable?: true;
  /** Receives what each `*` stands for. */
  readonly onStar?: (
    star: Extract<syntax.SelectItem, { kind: 'star' }>,
    items: readonly SelectItem[],
  ) => void;
}

function numberType(written: string): SqlType {
  if (/e/i.test(written)) return { ...double, length: written.length };
  const point = written.indexOf('.');
  const digits = written.length - Number(written.startsWith('-'));
  if (point >= 0) return decimal(digits - 1, written.length - point - 1);
  return digits < 19 || BigInt.asIntN(64, BigInt(written)) === BigInt(written)
    ? integer(digits + 1)
    : decimal(digits, 0);
}

const charactersOf = (value: string): number =>
  value.length - (value.length > 1_000 ? 0 : (value.match(/[\ud800-\udbff]/g)?.length ?? 0));

/** The subquery of EXISTS, IN, ANY and ALL is the last argument. */
function queryUse({ name, args }: syntax.Call, at: number): QueryUse | undefined {
  if (at < args.length - 1) return undefined;
  return name === 'exists' ? 'existence' : name === 'any row' || name === 'all rows' ? 'members' : undefined;
}

export class Binder {
  readonly statement: StatementText;
  readonly options: BindOptions;
  /** Every table that has been bound. */
  readonly sources: Source[] = [];
  /** The bound stored tables that have an expression index. */
  readonly indexedTables = new Set<TableShape>();
  /** True if a subquery or an existing row has been read, for which a write needs a privilege. */
  reads = false;
  hasBoundValues = false;
  /** True while the query of a view is bound in the view's place. */
  isInView = false;
  /** The collation of literals: the connection's, or that of the view which is being bound. */
  collation: Collation | undefined;
  viewsRead = 0;
  /** True if SQLite's own functions may give another result than MySQL for what has been translated. */
  isApproximate = false;
  #height = 0;

  constructor(statement: StatementText, options: BindOptions) {
    this.statement = statement;
    this.options = options;
    this.collation = options.collation;
  }

  /** In upper case. A stored definition has no session, and so no mode. */
  get sqlMode(): string {
    const { setting } = this.options;
    return setting === undefined ? '' : String(setting('sql_mode') ?? defaultSqlMode).toUpperCase();
  }

  /** Bounds the recursion of this stage and the next. */
  nested<Result>(bind: () => Result): Result {
    if (++this.#height > expressionHeightMax) throw pastLimit(statementLimits.height);
    const result = bind();
    this.#height--;
    return result;
  }

  value(expression: Expression, scope: Scope, use?: QueryUse): Value {
    const { collation } = this;
    switch (expression.kind) {
      case 'number':
        return { kind: 'number', text: expression.text, type: numberType(expression.text) };
      case 'string':
        return {
          kind: 'string',
          text: expression.text,
          type: text(charactersOf(expression.text), collation),
        };
      case 'bytes':
        return { ...expression, type: binary(expression.bytes.length) };
      case 'null':
        return { kind: 'null', type: nullType };
      case 'true':
      case 'false':
        return { kind: expression.kind, type: boolean };
      case 'word':
        return { ...expression, type: { ...unknown, nullable: false } };
      case 'parameter':
      case 'variable':
        return { ...expression, type: this.#boundType(expression) };
      case 'name':
        return this.#name(expression.path, scope);
      case 'row': {
        const values = this.nested(() => expression.values.map(value => this.value(value, scope)));
        return {
          kind: 'row',
          values,
          type: { ...unknown, nullable: values.some(({ type }) => type.nullable) },
        };
      }
      case 'query': {
        const query = this.nested(() => bindQuery(this, expression.query, scope, { use }));
        const { body } = query;
        const type = body.outputs.list[0]?.type ?? unknown;
        return {
          kind: 'query',
          query,
          type: orNull(type, body.kind !== 'select' || body.from !== null || body.where !== null),
        };
      }
      case 'call':
        return this.nested(() => this.#call(expression, scope));
    }
  }

  optional(expression: Expression | null, scope: Scope): Value | null {
    return expression === null ? null : this.value(expression, scope);
  }

  sortKeys(keys: readonly SortKey<Expression>[], scope: Scope): SortKey<Value>[] {
    return keys.map(({ value, direction }) => ({ value: this.value(value, scope), direction }));
  }

  window({ base, partition, order, frame }: Window<Expression>, scope: Scope): Window<Value> {
    return {
      base,
      partition: partition.map(value => this.value(value, scope)),
      order: this.sortKeys(order, scope),
      frame: frame.map(part => (typeof part === 'string' ? part : this.value(part, scope))),
    };
  }

  /** A bound number has the type of a number. As in MySQL, a bound string adapts to the values beside it. */
  #boundType(placeholder: syntax.Placeholder): SqlType {
    const { collation, kindOf, setting } = this.options;
    const variable = placeholder.kind === 'variable' ? placeholder.value : undefined;
    const scale = variable?.kind === 'user-variable' ? setting?.(scaleVariable(variable.name)) : undefined;
    if (scale !== undefined) return orNull(decimal(precisionMax, Number(scale)));
    const holds = kindOf?.(placeholder);
    this.hasBoundValues ||= holds !== undefined;
    if (holds === 'integer') return orNull(bigint);
    if (holds === 'long decimal' || holds === 'long numeral')
      return { ...unknown, collation, holds: holds === 'long decimal' ? 'decimal' : 'numeral', isLong: true };
    return holds === 'double' ? someNumber(0) : { ...unknown, collation, holds };
  }

  #call(call: syntax.Call, around: Scope): Value {
    const [first] = call.args;
    if (call.name === 'values' && first?.kind === 'name') return this.#newValue(first.path, around);
    if (call.name === 'last_insert_id' && first !== undefined && around.assigned === undefined)
      throw notSupported('LAST_INSERT_ID with a value outside SET of UPDATE');
    if (call.name === 'in table') this.reads = true;
    const operation = operationOf(call);
    // Inside an aggregate, a name means a column.
    const scope = operation.isAggregate === true ? { ...around, hidingItems: undefined } : around;
    const given = call.args.map((arg, at) => this.value(arg, scope, queryUse(call, at)));
    refuseInexactOperands(this, call.name, given);
    const args = checkingBytes(this, call.name, given) as readonly Value[] as Arguments<Value>;
    const clauses = call.clauses && this.#clauses(call.clauses, scope);
    const inferred = checkingDigits(
      this,
      call.name,
      args,
      this.#collated(operation.type(args, clauses), args),
    );
    const isSigned =
      call.name === '-' && inferred.unsigned === true && this.sqlMode.includes('NO_UNSIGNED_SUBTRACTION');
    const type = isSigned ? { ...inferred, unsigned: false, length: inferred.length + 1 } : inferred;
    // Whatever is computed from a TIMESTAMP is in the session's zone already.
    const isLocal = type.kind === 'timestamp' && this.options.zone !== undefined;
    const hasDouble = [type, ...args.map(arg => arg.type)].some(
      each => each.kind === 'double' || each.sentAs !== undefined,
    );
    const bound: Value = {
      kind: 'call',
      operation,
      args: hasDouble ? (args.map(asDoubleLiteral) as readonly Value[] as Arguments<Value>) : args,
      clauses,
      syntax: call,
      type: isLocal ? { ...type, kind: 'datetime' } : type,
    };
    if (this.options.triggerTable !== undefined && !isPortableCall(bound)) this.isApproximate = true;
    return bound;
  }

  /** Text has the connection's collation unless an argument supplies one, possibly known only to SQLite. */
  #collated(type: SqlType, args: readonly Value[]): SqlType {
    const { collation } = this;
    if (collation === undefined || type.kind !== 'text' || type.collation !== undefined) return type;
    const isKnown = (arg: Value): boolean =>
      arg.kind === 'word' ||
      arg.type.collation !== undefined ||
      !/^(unknown|text|enum|set)$/.test(arg.type.kind);
    return args.every(isKnown) ? { ...type, collation } : type;
  }

  #clauses(clauses: CallClauses<Expression>, scope: Scope): CallClauses<Value> {
    const { order, filter, over } = clauses;
    return {
      ...clauses,
      order: this.sortKeys(order, scope),
      filter: this.optional(filter, scope),
      over: over !== null && 'partition' in over ? this.window(over, scope) : over,
    };
  }

  /** A column of the row that an upsert could not insert. */
  #newValue(path: readonly Name[], scope: Scope | null): Value {
    if (scope === null) throw notSupported('VALUES() outside ON DUPLICATE KEY UPDATE');
    if (scope.newRow === undefined) return this.#newValue(path, scope.outer);
    const { source, renamed, assigned } = scope.newRow;
    const name = path.at(-1) ?? { kind: 'word', text: '' };
    const original = renamed.get(lower(name));
    const field = fieldOf(source, original?.toLowerCase() ?? lower(name));
    const sql = textOf(
      assigned.get(original?.toLowerCase() ?? lower(name)) ?? [
        `excluded.${original === undefined ? nameSql(name) : quoteName(original)}`,
      ],
    );
    // It is no column of a table, so it has no affinity.
    return { kind: 'column', type: field?.output.type ?? unknown, sql, isStored: false };
  }

  #name(path: readonly Name[], innermost: Scope): Value {
    // `session/other-databases.ts` has checked the database.
    const shown = path.slice(-2);
    const sql = shown.map(nameSql).join('.');
    const [name = '', table] = shown.map(lower).reverse();
    const item = (items: Scope['items']): Value | undefined =>
      table === undefined ? items?.get(name) : undefined;
    const asItem = (value: Value): Value => ({
      kind: 'item',
      sql,
      value,
      type: { ...value.type, unrounded: false },
    });
    const hiding = item(innermost.hidingItems);
    if (hiding !== undefined) return asItem(hiding);
    for (let scope: Scope | null = innermost; scope !== null; scope = scope.outer) {
      const { newRow } = scope;
      const isOfNewRow =
        table === undefined
          ? newRow?.renamed.has(name)
          : table === 'excluded' || table === newRow?.source.name?.text.toLowerCase();
      if (newRow !== undefined && isOfNewRow === true) return this.#newValue(path, scope);
      const [field, other] = fieldsNamed(scope, table, name);
      if (field !== undefined && other === undefined) {
        this.reads = true;
        // A common column of a join is ambiguous for SQLite once USING has become ON.
        const isCommon =
          table === undefined &&
          scope.merged?.some(({ output }) => output.name.toLowerCase() === name) === true &&
          !field.source.isOptional;
        return scope.assigned?.(field, scope !== innermost) ?? columnValue(field, isCommon ? undefined : sql);
      }
      // SQLite reports an ambiguous name, and resolves one that may belong to a table that only it knows.
      const mayOwn = ({ name: own, outputs }: Source) =>
        table === undefined ? !outputs.isComplete : own !== null && lower(own) === table;
      if (other !== undefined || scope.sources.some(mayOwn)) break;
      const value = item(scope.items);
      if (value !== undefined)
        return scope === innermost
          ? asItem(value)
          : { kind: 'column', type: value.type, sql, isStored: false };
    }
    this.reads = true;
    return { kind: 'column', type: unknown, sql, isStored: true };
  }
}
