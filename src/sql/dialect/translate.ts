/**
 * Entry point of the dialect: translates MySQL text into plans. A statement that means the same in both dialects passes
 * through after one scan (`isPlain`). Any other is parsed once, and its template is cached by text. Never throws on client
 * input.
 *
 * Must never pass a literal to SQLite with a different value than MySQL would have read, and never assume the schema of a
 * table that it has not looked up.
 */
import { ObError } from '../../base/errors.ts';
import { parseAdminStatement } from '../admin/grammar.ts';
import type { AdminStatement } from '../admin/statement.ts';
import { dialectStatementsMax, dialectTemplatesMax, dialectTemplateTextMax } from '../limits.ts';
import type {
  Dialect,
  DialectContext,
  EnginePlan,
  LexicalMode,
  Plan,
  PlanParameter,
  Privilege,
  ResultType,
  StatementClass,
  TableShape,
} from '../plan.ts';
import { bytesOf } from '../session-settings.ts';
import { mentionedViews } from '../views/view-names.ts';
import { planAlterTable } from './schema/alter-table.ts';
import { warnOfNamedCollations } from './schema/collation-warnings.ts';
import { planCreateTableAs } from './schema/create-table-as.ts';
import { planDatabase, rewriteDdl } from './schema/ddl.ts';
import { bindTemplate, type Fragment, finish, sql, type Template, trimmed } from './print/fragment.ts';
import { withoutGeneratedValues } from './generated-values.ts';
import { insertedIds, mayCommandFullText, rewriteInsert } from './insert.ts';
import { type ShapeLookup, TableNeeded } from './bind/shape-lookup.ts';
import { lex } from './lex/lexer.ts';
import { planMaintenance } from './schema/maintenance.ts';
import { definitionAt } from './schema/native-definitions.ts';
import { alsoNeededToChange, hasQuery, reading, verbBehindWith } from './needed-privileges.ts';
import { checkDatabases } from './session/other-databases.ts';
import { plainUpdate, readsAsWritten } from './fast/plain-columns.ts';
import { isPlain } from './fast/plain-statement.ts';
import { Rewriter } from './rewriter.ts';
import { warnOfApproximations, warnOfDroppedOptions } from './schema/schema-warnings.ts';
import { planSessionQuery } from './session/session-queries.ts';
import { sessionValue } from './session/session-values.ts';
import { planShow } from './session/show.ts';
import { StatementText } from './lex/statement-text.ts';
import { planTransaction } from './session/transactions.ts';
import { planTrigger } from './schema/triggers.ts';
import { rewriteDelete, rewriteUpdate } from './update-delete.ts';
import { parseUserStatement } from './session/user-grammar.ts';
import { VariableRoom } from './session/variable-room.ts';
import { planCreateView } from './schema/views.ts';

interface KeptTemplate extends Omit<DataStatement, 'fragment'> {
  readonly template: Template;
  readonly weak: boolean;
  readonly warnings: readonly ObError[];
  /** the shapes it was translated with; a template is used only while they are the ones of the session */
  readonly shapes: readonly (readonly [string, TableShape | null])[];
  /** its qualifiers; a template is used only in a session where they all mean the tenant's database */
  readonly databases: readonly string[];
  /** made already, when nothing of it depends on the session */
  readonly plans: readonly Plan[] | null;
  /** of the session it was translated for */
  readonly mode: string;
  /** asked for since it was last passed over for removal */
  used: boolean;
}

/** A plain UPDATE or DELETE has a condition, which reads. */
const plainKinds: Readonly<Record<string, Pick<EnginePlan, 'class' | 'alsoNeeds'>>> = {
  u: { class: 'update', alsoNeeds: reading },
  d: { class: 'delete', alsoNeeds: reading },
};
const plainSelect = { class: 'select' } as const;

/** One dialect serves all sessions of a process: its templates depend on text and lexical mode alone. */
export class MysqlDialect implements Dialect {
  /** by text; oldest first */
  readonly #templates = new Map<string, KeptTemplate>();

  /** Throws OBS_SQL_TOO_MANY_STATEMENTS. Text that cannot be read stays in one piece, for `translate` to refuse. */
  splitStatements(text: string, mode: LexicalMode): readonly string[] {
    if (!text.includes(';')) return [text];
    const { tokens, semicolons } = lex(text, mode);
    const parts: string[] = [];
    let from = 0;
    let tokenFrom = 0;
    for (const at of semicolons) {
      const token = tokens[at];
      if (token === undefined) break;
      if (at > tokenFrom) parts.push(text.slice(from, token.start));
      from = token.end;
      tokenFrom = at + 1;
      if (parts.length > dialectStatementsMax)
        throw new ObError('OBS_SQL_TOO_MANY_STATEMENTS', { max: dialectStatementsMax });
    }
    const rest = text.slice(from);
    if (rest.trim() !== '' || parts.length === 0) parts.push(rest);
    return parts;
  }

  /** 0 for text that cannot be read: `translate` says why. */
  countParameters(text: string, mode: LexicalMode): number {
    if (!text.includes('?')) return 0;
    return lex(text, mode).tokens.filter(token => token.kind === 'parameter').length;
  }

  translate(text: string, context: DialectContext): readonly Plan[] {
    try {
      return this.#translate(text, context);
    } catch (error) {
      if (error instanceof TableNeeded) return [{ kind: 'tables', names: error.tables }];
      if (error instanceof ObError) return [{ kind: 'error', error }];
      throw error;
    }
  }

  #translate(text: string, context: DialectContext): readonly Plan[] {
    // A plain statement has no qualifiers, and a template assumes that a table without one is the tenant's.
    const inOwnDatabase = context.isOwnDatabase(null) === true;
    if (
      inOwnDatabase &&
      !context.textIsBytes &&
      context.timeZone === undefined &&
      context.schema !== 'oceanbase' &&
      context.schema !== 'information_schema' &&
      !isPreparedUpdate(text) &&
      isPlain(text)
    ) {
      const kind = plainKinds[text.charAt(0).toLowerCase()] ?? plainSelect;
      const shapeOf: ShapeLookup = name => context.table(name);
      if (kind.class === 'update') {
        const update = plainUpdate(text, shapeOf);
        if (update !== null) return [{ kind: 'engine', ...kind, sql: update }];
      } else if (readsAsWritten(text, shapeOf)) return [{ kind: 'engine', ...kind, sql: text, stable: true }];
    }
    const mode = modeOf(context);
    const kept = this.#templates.get(text);
    if (
      inOwnDatabase &&
      kept?.mode === mode &&
      kept.databases.every(name => context.isOwnDatabase(name) === true) &&
      kept.shapes.every(([name, shape]) => context.table(name) === shape)
    ) {
      kept.used = true;
      return plansOf(kept, context);
    }
    const { statement, databases } = checkDatabases(new StatementText(text, context), context);
    if (statement.tokens.length === 0) return [{ kind: 'ok' }];
    const sessionQuery = planSessionQuery(statement, context, part => this.translate(part, context));
    if (sessionQuery !== null) return sessionQuery;
    const used = new Map<string, TableShape | null>();
    const shapeOf: ShapeLookup = name => {
      const shape = context.table(name);
      if (shape !== undefined) used.set(name, shape);
      return shape;
    };
    const made = dataTemplate(statement, shapeOf, context);
    if (made === null) return withWarnings(planOther(statement, shapeOf, context), statement.warnings);
    const template = finish(made.fragment);
    const { weak } = statement;
    const entry: KeptTemplate = {
      ...made,
      weak,
      warnings: statement.warnings,
      template,
      shapes: [...used],
      databases,
      plans: null,
      mode,
      used: false,
    };
    const fixed = template.parameters.every(parameter => parameter.kind === 'client');
    const finished = fixed ? { ...entry, plans: plansOf(entry, context) } : entry;
    if (inOwnDatabase && mayComeAgain(statement)) this.#keep(text, finished);
    return plansOf(finished, context);
  }

  /** Most texts come once, so a template stays only if it was asked for again before its turn to go. */
  #keep(text: string, kept: KeptTemplate): void {
    if (text.length > dialectTemplateTextMax) return;
    this.#templates.delete(text);
    this.#templates.set(text, kept);
    if (this.#templates.size <= dialectTemplatesMax) return;
    for (const [oldest, candidate] of this.#templates) {
      this.#templates.delete(oldest);
      if (!candidate.used) return;
      candidate.used = false;
      this.#templates.set(oldest, candidate);
    }
  }
}

/** It depends on its table and comes again, so a cached template serves it faster than the fast path would. */
const isPreparedUpdate = (text: string): boolean =>
  text.charAt(0).toLowerCase() === 'u' && text.includes('?');

/** Text with values written into it seldom comes twice. */
function mayComeAgain(statement: StatementText): boolean {
  if (statement.parameterCount > 0) return true;
  let values = 0;
  for (const { kind } of statement.tokens)
    if (kind === 'string' || kind === 'number' || kind === 'blob') values++;
  return values <= 2;
}

/** What besides its text decides how a statement is read. */
function modeOf(context: DialectContext): string {
  const lexical =
    (context.noBackslashEscapes ? 1 : 0) +
    (context.ansiQuotes ? 2 : 0) +
    (context.textIsBytes ? 4 : 0) +
    (context.pipesAsConcat ? 8 : 0) +
    (context.noAutoValueOnZero ? 16 : 0);
  const { schema, timeZone } = context;
  if (timeZone !== undefined) return `${lexical} ${timeZone} ${schema}`;
  return schema === 'oceanbase' || schema === 'information_schema'
    ? `${lexical}${schema}`
    : (modeNames[lexical] ?? '');
}

const modeNames: readonly string[] = Array.from({ length: 32 }, (_, lexical) => String(lexical));

function withSessionValues(template: Template, context: DialectContext): readonly PlanParameter[] {
  const room = new VariableRoom();
  return bindTemplate(template, value => {
    const cell = sessionValue(value, context);
    room.take(bytesOf(cell));
    return cell;
  });
}

const withWarnings = (plans: readonly Plan[], warnings: readonly ObError[]): readonly Plan[] =>
  warnings.length === 0 ? plans : plans.map((plan, index) => (index === 0 ? { ...plan, warnings } : plan));

function plansOf(kept: KeptTemplate, context: DialectContext): readonly Plan[] {
  if (kept.plans !== null) return kept.plans;
  const { sql } = kept.template;
  const onlyClient = kept.template.parameters.every(
    (parameter, index) => parameter.kind === 'client' && parameter.index === index,
  );
  const parameters = onlyClient ? {} : { parameters: withSessionValues(kept.template, context) };
  if (kept.view) return [{ kind: 'view', sql, ...parameters }];
  const independent =
    context.timeZone === undefined &&
    kept.shapes.length === 0 &&
    kept.template.parameters.every(parameter => parameter.kind === 'client');
  return [
    {
      kind: 'engine',
      class: kept.class,
      ...(kept.alsoNeeds.length > 0 ? { alsoNeeds: kept.alsoNeeds } : {}),
      sql,
      ...parameters,
      ...(kept.locking ? { locking: true } : {}),
      ...(kept.ids === undefined ? {} : { ids: kept.ids }),
      ...(kept.resultTypes.length > 0 ? { resultTypes: kept.resultTypes } : {}),
      ...(kept.weak ? { weak: true } : {}),
      ...(kept.warnings.length > 0 ? { warnings: kept.warnings } : {}),
      ...(independent ? { stable: true } : {}),
    },
  ];
}

interface DataStatement {
  readonly fragment: Fragment;
  readonly class: StatementClass;
  readonly alsoNeeds: readonly Privilege[];
  readonly view: boolean;
  readonly locking: boolean;
  readonly resultTypes: readonly ResultType[];
  readonly ids: EnginePlan['ids'] | undefined;
}

/** SELECT, INSERT, UPDATE, DELETE and their kin; null for every other statement. */
function dataTemplate(
  statement: StatementText,
  shapeOf: ShapeLookup,
  context: DialectContext,
): DataStatement | null {
  const alsoNeeds = (kind: StatementClass, verb: number): readonly Privilege[] => {
    const needed = alsoNeededToChange(statement, verb);
    // some commands empty the index, or take rows out of it
    return kind === 'insert' && mayCommandFullText(statement, verb, shapeOf) ? [...needed, 'DELETE'] : needed;
  };
  const written = (kind: StatementClass, fragment: Fragment): DataStatement => ({
    fragment,
    class: kind,
    alsoNeeds: alsoNeeds(kind, 0),
    view: false,
    locking: false,
    resultTypes: [],
    ids: undefined,
  });
  const first = statement.word(0) === '' && statement.symbol(0) === '(' ? 'select' : statement.word(0);
  switch (first) {
    case 'insert':
    case 'replace': {
      const insert = withoutGeneratedValues(statement, shapeOf, context);
      const ids = insertedIds(insert, 0, shapeOf);
      const fragment = rewriteInsert(insert, shapeOf);
      if (insert !== statement) statement.warnings.push(...insert.warnings);
      return { ...written('insert', fragment), ids };
    }
    case 'update':
      return written('update', rewriteUpdate(statement, shapeOf));
    case 'delete':
      return written('delete', rewriteDelete(statement, shapeOf));
    case 'select':
    case 'values':
    case 'with': {
      const views = mentionedViews(statement, context.schema);
      const rewriter = new Rewriter(statement, views.kind === null ? shapeOf : undefined);
      const verb = first === 'with' ? verbBehindWith(statement) : 0;
      const kind = changingVerbs.get(statement.word(verb)) ?? 'select';
      const write = kind === 'update' ? rewriteUpdate : kind === 'insert' ? rewriteInsert : undefined;
      const fragment =
        write !== undefined && views.kind === null
          ? sql`${trimmed(rewriter.range(0, verb))} ${write(statement, shapeOf, verb)}`
          : trimmed(rewriter.rangeWithViews(views));
      return {
        fragment,
        class: kind,
        alsoNeeds: kind === 'select' ? [] : alsoNeeds(kind, verb),
        view: views.kind === 'oceanbase',
        locking: rewriter.notes.locking,
        resultTypes: rewriter.notes.resultTypes ?? [],
        ids: kind === 'insert' ? insertedIds(statement, verb, shapeOf) : undefined,
      };
    }
    default:
      return null;
  }
}

const changingVerbs: ReadonlyMap<string, StatementClass> = new Map([
  ['insert', 'insert'],
  ['replace', 'insert'],
  ['update', 'update'],
  ['delete', 'delete'],
]);

const adminPlan = (statement: AdminStatement): readonly Plan[] => [{ kind: 'admin', statement }];

function planOther(statement: StatementText, shapeOf: ShapeLookup, context: DialectContext): readonly Plan[] {
  const transaction = planTransaction(statement);
  if (transaction !== null) return transaction;
  const maintenance = planMaintenance(statement, shapeOf, context);
  if (maintenance !== null) return maintenance;
  const user = parseUserStatement(statement);
  if (user !== null) return [{ kind: 'user', statement: user }];
  const admin = parseAdminStatement(statement, context.sys);
  if (admin !== null) return adminPlan(admin);
  const show = planShow(statement, shapeOf, context);
  if (show !== null) return show;
  warnOfNamedCollations(statement);
  warnOfDroppedOptions(statement);
  const database = planDatabase(statement);
  if (database !== null) return [database];
  const checksForeignKeys = !isOff(context, 'foreign_key_checks');
  const copy = planCreateTableAs(statement, shapeOf, context);
  if (copy !== null) return [copy];
  warnOfApproximations(statement);
  const alter =
    planAlterTable(statement, shapeOf, checksForeignKeys) ??
    planCreateView(statement, shapeOf) ??
    planTrigger(statement, shapeOf, context);
  if (alter !== null) return [alter];
  // Dumps begin by turning both checks off. Migrations turn off the first alone.
  const isDump = !checksForeignKeys && isOff(context, 'unique_checks');
  const ddl = rewriteDdl(statement, shapeOf, { checksForeignKeys, isDump }, context.defaultCollation);
  if (ddl === null) throw refused(statement);
  if (ddl.length === 0) return [{ kind: 'ok' }];
  // A virtual table of any module may read other tables.
  const isNativeVirtual =
    statement.word(1) === 'virtual' && definitionAt(statement, 0) < statement.tokens.length;
  const needs = hasQuery(statement) || isNativeVirtual ? { alsoNeeds: reading } : {};
  return ddl.map(sql => ({ kind: 'engine', class: 'ddl', ...needs, sql }));
}

/** As the client set it; the session has taken no other value. */
const isOff = (context: DialectContext, variable: string): boolean =>
  /^(0|off|false)$/i.test(String(context.variable(variable) ?? 1));

const refusedVerbs: Readonly<Record<string, string>> = {
  call: 'CALL',
  load: 'LOAD DATA',
  handler: 'HANDLER',
  prepare: 'the PREPARE statement',
  execute: 'the EXECUTE statement',
  deallocate: 'the DEALLOCATE statement',
  create: 'this CREATE',
  drop: 'this DROP',
  alter: 'this ALTER',
  install: 'INSTALL',
  uninstall: 'UNINSTALL',
  xa: 'XA',
  attach: 'ATTACH',
  detach: 'DETACH',
  pragma: 'PRAGMA',
};

function refused(statement: StatementText): ObError {
  const what = refusedVerbs[statement.word(0)];
  if (what === undefined || !Object.hasOwn(refusedVerbs, statement.word(0))) return statement.errorAt(0);
  return new ObError('OBS_SQL_NOT_SUPPORTED', { what });
}
