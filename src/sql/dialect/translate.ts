/**
 * Entry point of the dialect: translates MySQL text into plans. A statement that means the same in both
 * dialects passes through after one scan (`plainPlan`). Any other is parsed once, and its template is cached
 * by text. Never throws on client input.
 *
 * A query or a write passes through these folders, in order:
 * 1. `fast` passes a short statement through if the types of its columns and values prove that it means the
 *    same in SQLite. Any other is translated, and cached by its text and the kinds of its parameters.
 * 2. `lex` reads tokens as MySQL does. A large text has passed `../statement-size.ts` before.
 * 3. `parse` builds a syntax tree, in which every operator is a call. Nesting is bounded.
 * 4. `bind` resolves names to columns and gives every value its MySQL type, which is also the result's
 *    metadata. `operations` has the arguments, result type and SQLite text of each function and operator.
 * 5. `print` writes SQLite text, with the conversions, comparisons and collations that the types call for.
 *    `writes` binds and prints a write value by value, so that a large INSERT needs no second tree.
 * 6. `differences` refuses stored definitions that differ from MySQL, unless `ob_refuse_differences` is off.
 *
 * `schema` has DDL, and `session` has SET, SHOW and the like. They read tokens directly, and pass their
 * expressions through the same stages. To add a function, add a line to a file in `operations`. If SQLite
 * lacks it, write it in `builtins/functions` too.
 *
 * A plan names the schema that it was made for. The worker compares that with the schema of the connection
 * that runs it, and the session translates a stale statement again.
 *
 * Must never pass a literal to SQLite with a different value than MySQL would have read, and never assume the
 * schema of a table that it has not looked up.
 */
import { ObError } from '../../base/errors.ts';
import { lacksCharacter } from '../../base/repertoires.ts';
import { beyondAscii, characterSet } from '../../mysql/character-sets.ts';
import { parseAdminStatement } from '../admin/grammar.ts';
import type { AdminStatement } from '../admin/statement.ts';
import {
  dialectStatementsMax,
  dialectTemplatesMax,
  dialectTemplateTextMax,
  templateVariantsMax,
} from '../limits.ts';
import type {
  Dialect,
  DialectContext,
  LexicalMode,
  Plan,
  PlanParameter,
  ResultType,
  SchemaQuery,
} from '../plan.ts';
import { schemaNeedsOf } from '../privileges.ts';
import { bytesOf } from '../session-settings.ts';
import { checkMysqlSize } from '../statement-size.ts';
import { mentionedViews } from '../views/view-names.ts';
import { planAlterTable } from './schema/alter-table.ts';
import { checkNamedCollations } from './schema/collation-warnings.ts';
import { planCreateTableAs } from './schema/create-table-as.ts';
import { planDatabase, rewriteDdl } from './schema/ddl.ts';
import {
  connectionCollation,
  isLenient,
  resultTypesOf,
  translateData,
  type Translation,
} from './data-statements.ts';
import { bindTemplate, finish, type Template, nestedTooDeeply } from './print/fragment.ts';
import { knownShape, type ShapeLookup, TableNeeded } from './bind/shape-lookup.ts';
import { lex, visitTokens } from './lex/lexer.ts';
import { planMaintenance } from './schema/maintenance.ts';
import { definitionAt } from './schema/native-definitions.ts';
import { planRename } from './schema/rename.ts';
import { hasQuery, reading } from './schema/reading.ts';
import { checkDatabases } from './session/other-databases.ts';
import { plainPlan } from './fast/plain-statement.ts';
import { checkDroppedOptions } from './schema/schema-warnings.ts';
import { planSessionQuery } from './session/session-queries.ts';
import { sessionValue } from './session/session-values.ts';
import { planShow } from './session/show.ts';
import { notSupported, StatementText } from './lex/statement-text.ts';
import { planTransaction } from './session/transactions.ts';
import { planTrigger } from './schema/triggers.ts';
import { parseUserStatement } from './session/user-grammar.ts';
import { VariableRoom } from './session/variable-room.ts';
import { defaultSqlMode } from './session/variables.ts';
import { assigningTable } from './schema/shadow-tables.ts';
import { TokenCursor } from './lex/token-cursor.ts';
import { planCreateView, retranslateDependents } from './schema/views.ts';
import { kindOf, type ParameterKind } from '../parameter-kinds.ts';
import type { Placeholder } from './parse/tree.ts';
import { checkDefinitions } from './differences/definitions.ts';

interface KeptTemplate extends Omit<Translation, 'steps' | 'query'> {
  readonly templates: readonly Template[];
  readonly parameterCount: number;
  readonly resultTypes: readonly ResultType[];
  /** True if the statement reads the views of `oceanbase`. */
  readonly view: boolean;
  readonly weak: boolean;
  readonly warnings: readonly ObError[];
  /** The session state that the translation read: tables, settings and value kinds. All must still hold. */
  readonly assumptions: readonly Assumption[];
  /** The statement's qualifiers. A session uses the template only if they all mean the tenant's database. */
  readonly databases: readonly string[];
  /** The prebuilt plans, if nothing in them depends on the session. */
  readonly plans: readonly Plan[] | null;
  /** The mode of the session that the template was translated for. */
  readonly mode: string;
  /** True if the template has been requested since eviction last skipped it. */
  used: boolean;
}

type Assumption = (context: DialectContext) => boolean;

// These closures are cached, so they are created where they cannot keep a session in memory.
const assuming =
  <Fact>(read: (context: DialectContext) => Fact, fact: Fact): Assumption =>
  context =>
    read(context) === fact;
const readTable = (name: string) => (context: DialectContext) => context.table(name);
const readSetting = (name: string) => (context: DialectContext) => context.variable(name);
const readKind =
  (placeholder: Placeholder) =>
  (context: DialectContext): ParameterKind | undefined =>
    placeholder.kind === 'parameter'
      ? context.parameterKinds[placeholder.index]
      : kindOf(sessionValue(placeholder.value, context));

/** One dialect serves all sessions of a process. */
export class MysqlDialect implements Dialect {
  /** The templates by statement text, oldest first. */
  readonly #templates = new Map<string, readonly KeptTemplate[]>();

  /** Throws as `checkMysqlSize` does. Unreadable text is left unsplit, for `translate` to refuse. */
  splitStatements(text: string, mode: LexicalMode): readonly string[] {
    if (!text.includes(';')) return [text];
    checkMysqlSize(text, mode);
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
    let count = 0;
    visitTokens(text, mode, ({ kind }) => {
      if (kind === 'parameter') count++;
    });
    return count;
  }

  translate(text: string, context: DialectContext): readonly Plan[] {
    try {
      return this.#translate(text, context);
    } catch (error) {
      if (error instanceof TableNeeded) return [{ kind: 'tables', names: error.tables }];
      if (error instanceof ObError) return [{ kind: 'error', error }];
      if (error instanceof RangeError && error.message.includes('call stack'))
        return [{ kind: 'error', error: nestedTooDeeply() }];
      throw error;
    }
  }

  #translate(text: string, context: DialectContext): readonly Plan[] {
    checkMysqlSize(text, context);
    // A plain statement has no qualifiers, and a template assumes that a table without one is the tenant's.
    const inOwnDatabase = context.isOwnDatabase(null) === true;
    // ASCII has the same bytes in every character set.
    const converted = beyondAscii.test(text)
      ? characterSet(String(context.variable('character_set_connection') ?? 'utf8mb4'))
      : undefined;
    if (
      inOwnDatabase &&
      !context.textIsBytes &&
      converted === undefined &&
      context.timeZone === undefined &&
      context.schema !== 'oceanbase' &&
      context.schema !== 'information_schema' &&
      !context.safeUpdates
    ) {
      const plan = plainPlan(text, context);
      if (plan !== null) return [plan];
    }
    const mode = modeOf(context);
    const kept = this.#templates
      .get(text)
      ?.find(
        each =>
          each.mode === mode &&
          each.databases.every(name => context.isOwnDatabase(name) === true) &&
          each.assumptions.every(holds => holds(context)),
      );
    if (inOwnDatabase && kept !== undefined) {
      kept.used = true;
      return plansOf(kept, context);
    }
    const { statement, databases } = checkDatabases(new StatementText(text, context), context);
    if (statement.tokens.length === 0) return [{ kind: 'ok' }];
    if (
      converted &&
      statement.tokens.some(({ kind, text }) => kind === 'string' && lacksCharacter(converted.name, text))
    )
      statement.differs(`a literal keeps a character that ${converted.name} lacks`, 'run SET NAMES utf8mb4');
    const sessionQuery = planSessionQuery(statement, context, part => this.translate(part, context));
    if (sessionQuery !== null) return sessionQuery;
    const assumptions = new Map<unknown, Assumption>();
    const assume = <Fact>(key: unknown, read: (session: DialectContext) => Fact): Fact => {
      const fact = read(context);
      assumptions.set(key, assuming(read, fact));
      return fact;
    };
    const shapeOf: ShapeLookup = name => assume(`table ${name}`, readTable(name));
    if (!isDataStatement(statement)) {
      const plans = withSchemaNeeds(planOther(statement, shapeOf, context), statement);
      checkDefinitions(statement, shapeOf);
      return withWarnings(plans, statement.warnings);
    }
    const views = isQuery(statement) ? mentionedViews(statement, context.schema) : undefined;
    // The process that reads the views of `oceanbase` has only SQLite's functions.
    const options =
      views?.kind === 'oceanbase'
        ? {}
        : {
            shapeOf,
            views,
            collation: connectionCollation(context),
            isLenient: isLenient(context),
            countsChangedRows: context.countsChangedRows === true,
          };
    const { steps, query, ...translation } = translateData(statement, {
      ...options,
      kindOf: placeholder => assume(placeholder, readKind(placeholder)),
      setting: name => assume(name, readSetting(name)),
    });
    checkDefinitions(statement, shapeOf);
    const templates = steps.map(step => finish(step, statement.tokens.length));
    const entry: KeptTemplate = {
      ...translation,
      templates,
      parameterCount: statement.parameterCount,
      resultTypes: query === null ? [] : resultTypesOf(query),
      view: views?.kind === 'oceanbase',
      weak: statement.weak,
      warnings: statement.warnings,
      assumptions: [...assumptions.values()],
      databases,
      plans: null,
      mode,
      used: false,
    };
    const fixed = templates.every(isFixed);
    const finished = fixed ? { ...entry, plans: plansOf(entry, context) } : entry;
    if (inOwnDatabase && mayComeAgain(statement)) this.#keep(text, finished);
    return plansOf(finished, context);
  }

  /** Most texts come once, so a template stays only if it was asked for again before its turn to go. */
  #keep(text: string, kept: KeptTemplate): void {
    if (text.length > dialectTemplateTextMax) return;
    const others = this.#templates.get(text) ?? [];
    this.#templates.delete(text);
    this.#templates.set(text, [kept, ...others].slice(0, templateVariantsMax));
    if (this.#templates.size <= dialectTemplatesMax) return;
    for (const [oldest, variants] of this.#templates) {
      this.#templates.delete(oldest);
      if (!variants.some(({ used }) => used)) return;
      for (const variant of variants) variant.used = false;
      this.#templates.set(oldest, variants);
    }
  }
}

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
    (context.noAutoValueOnZero ? 16 : 0) +
    (isLenient(context) ? 32 : 0) +
    (context.refusesDifferences === true ? 64 : 0) +
    (context.countsChangedRows === true ? 128 : 0);
  const { schema, timeZone } = context;
  const chosen = context.variable('collation_connection');
  const collation = typeof chosen === 'string' ? chosen : undefined;
  if (timeZone !== undefined || collation !== undefined)
    return `${lexical} ${timeZone} ${collation} ${schema}`;
  return schema === 'oceanbase' || schema === 'information_schema'
    ? `${lexical}${schema}`
    : (modeNames[lexical] ?? '');
}

const modeNames: readonly string[] = Array.from({ length: 256 }, (_, lexical) => String(lexical));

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

function withSchemaNeeds(plans: readonly Plan[], statement: StatementText): readonly Plan[] {
  const changesSchema = (plan: Plan): boolean =>
    plan.kind === 'alter' || (plan.kind === 'engine' && plan.class === 'ddl');
  if (!plans.some(changesSchema)) return plans;
  const schemaNeeds = schemaNeedsOf(
    statement.tokens.map((_, at) => statement.word(at) || statement.symbol(at)),
  );
  return plans.map(plan => (changesSchema(plan) ? { ...plan, schemaNeeds } : plan));
}

/** Whether it takes no value from the session. */
const isFixed = ({ parameters }: Template): boolean => parameters.every(({ kind }) => kind !== 'session');

function plansOf(kept: KeptTemplate, context: DialectContext): readonly Plan[] {
  if (kept.plans !== null) return kept.plans;
  return kept.templates.map((template, step): Plan => {
    const { sql } = template;
    // A translation may drop a parameter, and one of several statements takes only some.
    const isAsGiven =
      template.parameters.length === kept.parameterCount &&
      template.parameters.every(
        (parameter, index) => parameter.kind === 'client' && parameter.index === index,
      );
    const parameters = isAsGiven ? {} : { parameters: withSessionValues(template, context) };
    if (kept.view) return { kind: 'view', sql, ...parameters };
    const independent =
      context.timeZone === undefined &&
      kept.assumptions.length + kept.warnings.length === 0 &&
      isFixed(template);
    return {
      kind: 'engine',
      class: kept.class,
      ...(kept.alsoNeeds.length > 0 ? { alsoNeeds: kept.alsoNeeds } : {}),
      sql,
      ...parameters,
      ...(kept.locks === undefined ? {} : { locking: true }),
      ...(kept.locks === 'share' ? { sharesLock: true } : {}),
      ...(kept.ids === undefined ? {} : { ids: kept.ids }),
      ...(kept.resultTypes.length > 0 ? { resultTypes: kept.resultTypes } : {}),
      ...(kept.weak ? { weak: true } : {}),
      ...(kept.warnings.length > 0 && step === 0 ? { warnings: kept.warnings } : {}),
      ...(independent ? { stable: true } : {}),
    };
  });
}

/** After WITH, it may be a write too. */
const isQuery = (statement: StatementText): boolean =>
  /^(select|values|with)$/.test(statement.word(0)) || statement.symbol(0) === '(';

const isDataStatement = (statement: StatementText): boolean =>
  isQuery(statement) || /^(insert|replace|update|delete)$/.test(statement.word(0));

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
  const checksForeignKeys = !isOff(context, 'foreign_key_checks');
  // Dumps begin by turning both checks off. Migrations turn off the first alone.
  const isDump = !checksForeignKeys && isOff(context, 'unique_checks');
  statement.isNewDefinition = !isDump;
  statement.refusesDifferences &&= !isDump;
  statement.sqlMode = String(context.variable('sql_mode') ?? defaultSqlMode).toUpperCase();
  checkNamedCollations(statement);
  checkDroppedOptions(statement);
  const database = planDatabase(statement);
  if (database !== null) return [database];
  statement.tenantCollation = context.variable('collation_database')?.toString();
  const copy = planCreateTableAs(statement, shapeOf, context);
  if (copy !== null) return [copy];
  const collation = connectionCollation(context)?.declared;
  const alter =
    planAlterTable(statement, shapeOf, checksForeignKeys) ??
    planRename(statement) ??
    planCreateView(statement, shapeOf, collation) ??
    planTrigger(statement, shapeOf, collation);
  if (alter !== null) return [alter];
  const ddl = rewriteDdl(statement, shapeOf, { checksForeignKeys, isDump }, context.defaultCollation);
  if (ddl === null) throw refused(statement);
  if (ddl.length === 0) return [{ kind: statement.word(1) === 'temporary' ? 'ok' : 'commit' }];
  // A virtual table of any module may read other tables.
  const isNativeVirtual =
    statement.word(1) === 'virtual' && definitionAt(statement, 0) < statement.tokens.length;
  const needs = hasQuery(statement) || isNativeVirtual ? { alsoNeeds: reading } : {};
  // A trigger depends on the keys of its tables, and may name one before it exists. The first trigger has
  // created the table of marks.
  const cursor = new TokenCursor(statement);
  if (cursor.take('create') && cursor.word() !== 'virtual' && knownShape(assigningTable, shapeOf) !== null) {
    if (cursor.take('table')) cursor.take('if', 'not', 'exists');
    else cursor.at = cursor.ahead('on').at + 1;
    const { name } = cursor.qualifiedName();
    const apply = async (query: SchemaQuery): Promise<void> => {
      for (const sql of ddl) await query(sql);
      await retranslateDependents(query, name);
    };
    return [{ kind: 'alter', ...needs, apply }];
  }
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
  if (statement.word(0) === 'alter' && /^(view|algorithm|sql)$/.test(statement.word(1)))
    return notSupported('ALTER VIEW; use CREATE OR REPLACE VIEW');
  const what = refusedVerbs[statement.word(0)];
  if (what === undefined || !Object.hasOwn(refusedVerbs, statement.word(0))) return statement.errorAt(0);
  return notSupported(what);
}
