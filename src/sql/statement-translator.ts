/**
 * Turns a session's statement texts into plans: decodes them, chooses the dialect, and loads the tables that
 * it asks for. Large texts go to a translation thread.
 */
import { ObError } from '../base/errors.ts';
import { beyondAscii } from '../mysql/character-sets.ts';
import { visitTokens } from './dialect/lex/lexer.ts';
import type { PlannedSchema, SchemaRead } from '../tenant/engine.ts';
import { translateStatement } from './client-statements.ts';
import { ColumnstoreDialect } from './columnstore-dialect.ts';
import { readDatabaseInfo } from './database-statements.ts';
import { isNestedTooDeeply } from './dialect/print/fragment.ts';
import { largeTextMin, tableRequestsMax } from './limits.ts';
import { loginProfile } from './login-profile.ts';
import { nestStoredJson } from './native/stored-json.ts';
import { NativeDialect } from './native/dialect.ts';
import { readLocalZone, requireLocalZone, takeZoneOfServer, usesLocalTime } from './native/local-zone.ts';
import { dialectVariable } from './native/tenant-dialect.ts';
import type { Dialect, Plan, SchemaQuery, StatementServices, TableShape } from './plan.ts';
import type { SessionState } from './session-state.ts';
import { type SchemaView, tableKey } from './table-shapes.ts';
import { decodePlans } from './translation/messages.ts';
import type { TranslationThreads } from './translation/translation-threads.ts';
import { withUtf8Bytes } from './utf16-text.ts';
import { kindsOf } from './parameter-kinds.ts';
import type { ClientParameters } from './plan-parameters.ts';

/** A statement's text as it came: see `textIsBytes` of the dialect's context. */
export interface StatementText {
  readonly text: string;
  readonly textIsBytes: boolean;
}

type LoadedTables = SessionState['loadedTables'];

export class StatementTranslator {
  readonly #services: StatementServices;
  readonly #state: SessionState;
  readonly #query: SchemaQuery;
  readonly #schemaView: () => SchemaView;
  #isUtf16 = false;

  constructor(
    services: StatementServices,
    state: SessionState,
    query: SchemaQuery,
    schemaView: () => SchemaView,
  ) {
    this.#services = services;
    this.#state = state;
    this.#query = query;
    this.#schemaView = schemaView;
  }

  /** The schema of the statement that was translated last. */
  get plannedFor(): PlannedSchema | undefined {
    return this.#state.plannedFor;
  }

  split(source: StatementText): readonly string[] | Promise<readonly string[]> {
    // Nearly every text is one statement, and then there is nothing to read.
    if (!source.text.includes(';')) return [source.text];
    this.#state.textIsBytes = isScannedAsUtf8Bytes(source, this.#state);
    return (
      this.#threadsFor(source)?.run('split', this.#state.settings.dialect, source.text, this.#state) ??
      this.#dialect.splitStatements(source.text, this.#state)
    );
  }

  countParameters(source: StatementText): number | Promise<number> {
    this.#state.textIsBytes = isScannedAsUtf8Bytes(source, this.#state);
    return (
      this.#threadsFor(source)?.run(
        'countParameters',
        this.#state.settings.dialect,
        source.text,
        this.#state,
      ) ?? this.#dialect.countParameters(source.text, this.#state)
    );
  }

  /**
   * Plans of one statement, with its tables loaded. Nearly always there is nothing to wait for. With `reads`
   * it bypasses the cache and records its queries of the schema there, so that only a change of its own
   * tables makes it stale. Without `parameters`, the statement is only prepared.
   */
  translate(
    sent: StatementText,
    parameters?: ClientParameters,
    reads?: SchemaRead[],
  ): readonly Plan[] | Promise<readonly Plan[]> {
    const state = this.#state;
    if (
      state.settings.dialect !== 'sqlite' ||
      state.localZone !== undefined ||
      !usesLocalTime(sent.text, parameters)
    )
      return this.#translate(sent, parameters, reads);
    return requireLocalZone(state.owner.tenant).then(zone => {
      state.localZone = zone;
      return this.#translate(sent, parameters, reads);
    });
  }

  #translate(
    sent: StatementText,
    parameters: ClientParameters | undefined,
    reads: SchemaRead[] | undefined,
  ): readonly Plan[] | Promise<readonly Plan[]> {
    this.#state.planFor(reads ?? this.#state.shapes.assumedSchemaVersion);
    const source = decoded(sent, this.#state);
    this.#state.textIsBytes = source.textIsBytes;
    this.#state.parameterKinds = kindsOf(parameters ?? []);
    const mayGuess = parameters !== undefined && this.#state.plannedFor === undefined;
    const plans = (mayGuess ? this.#queryForLastSchema(source) : undefined) ?? this.#translateOnce(source);
    if (this.#isUtf16 && this.#state.settings.dialect === 'mysql')
      return this.#withTables(source, plans, reads).then(all => all.map(withUtf8Bytes));
    return plans instanceof Promise || plans[0]?.kind === 'tables'
      ? this.#withTables(source, plans, reads)
      : plans;
  }

  /** A replica's query skips reading the schema version, as the engine refuses a plan for another schema. */
  #queryForLastSchema({ text }: StatementText): readonly Plan[] | undefined {
    const state = this.#state;
    const { lastSchemaVersion } = state.shapes;
    if (lastSchemaVersion === undefined || text.length >= largeTextMin || !/^select\b/i.test(text))
      return undefined;
    state.planFor(lastSchemaVersion);
    const plans = translateStatement(this.#dialect, text, state);
    if (plans[0]?.kind === 'engine') return plans;
    state.planFor(undefined);
    return undefined;
  }

  #translateOnce(source: StatementText): readonly Plan[] | Promise<readonly Plan[]> {
    const threads = this.#threadsFor(source);
    if (threads !== undefined) return this.#translateIn(threads, source);
    const plans = translateStatement(this.#dialect, source.text, this.#state);
    // The main thread's stack is too small for the highest expressions that SQLite accepts.
    const isDeep = plans[0]?.kind === 'error' && isNestedTooDeeply(plans[0].error);
    return isDeep && this.#services.threads !== undefined
      ? this.#translateIn(this.#services.threads, source)
      : plans;
  }

  async #withTables(
    source: StatementText,
    first: readonly Plan[] | Promise<readonly Plan[]>,
    reads: SchemaRead[] | undefined,
  ): Promise<readonly Plan[]> {
    let plans = await first;
    try {
      for (let request = 0; request < tableRequestsMax; request++) {
        const [plan] = plans;
        if (plan?.kind !== 'tables') return plans;
        // A replica about to lead may not have the newest schema yet; one that follows says what it has.
        // A weak read waits for no leader.
        if (!this.#state.isWeakRead(source.text))
          await this.#state.owner.tenant.admit()?.catch(() => undefined);
        if (plan.names.length === 0) {
          const { storedName, collation } = await readDatabaseInfo(this.#state.owner.tenant.engine);
          this.#state.databases.stored = storedName;
          this.#state.defaultCollation = collation;
          this.#state.tenantCollation = collation;
          this.#state.loadedDatabaseName = true;
        } else {
          const loaded = await (reads === undefined
            ? this.#loadCached(plan.names)
            : this.#loadRecorded(plan.names, reads));
          this.#state.loadedTables = new Map([...this.#state.loadedTables, ...loaded]);
        }
        plans = await this.#translateOnce(source);
      }
    } finally {
      this.#state.loadedDatabaseName = false;
      this.#state.defaultCollation = undefined;
    }
    if (plans[0]?.kind !== 'tables') return plans;
    throw new ObError('OBS_SQL_STATEMENT_UNSETTLED');
  }

  async #loadCached(names: readonly string[]): Promise<LoadedTables> {
    const state = this.#state;
    const { schemaVersion, shapes } = await state.shapes.load(
      names,
      name => this.#services.loadTableShape(this.#query, name),
      this.#schemaView(),
      async () => Number((await this.#query('PRAGMA schema_version')).rows[0]?.[0]),
    );
    // The oldest version counts, if the schema changes between two loads.
    if (state.loadedTables.size === 0) state.plannedFor = schemaVersion;
    return shapes;
  }

  async #loadRecorded(names: readonly string[], reads: SchemaRead[]): Promise<LoadedTables> {
    const query: SchemaQuery = async (sql, parameters = []) => {
      const result = await this.#query(sql, parameters);
      reads.push({ sql, parameters, rows: result.rows });
      return result;
    };
    const shapes = new Map<string, TableShape | null>();
    for (const name of names) shapes.set(tableKey(name), await this.#services.loadTableShape(query, name));
    return shapes;
  }

  /** Call at login. The dialect is a session variable from then on, so it moves with the session. */
  async useTenantDialect(): Promise<void> {
    if (!this.#state.sys) {
      const { engine } = this.#state.owner.tenant;
      const [tenant, wholeDoubles] = await Promise.all([
        loginProfile.dialect(engine),
        loginProfile.wholeDoubles(engine),
      ]);
      const local = tenant.mayHaveZone ? await readLocalZone(engine) : undefined;
      if (local?.isNeeded === true) void takeZoneOfServer(this.#state.owner.tenant);
      if (tenant.mayNestJson) await nestStoredJson(this.#state.owner.tenant);
      if (tenant.mayHaveTriggers) await this.#services.renewTriggers?.(this.#state.owner.tenant);
      this.#state.localZone = local?.zone;
      this.#state.storedWholeDoubles = wholeDoubles;
      this.#isUtf16 = tenant.isUtf16;
      this.#state.tenantDialect = tenant.dialect;
      this.#state.tenantCollation = tenant.collation;
      this.#state.databases.stored = tenant.databaseName;
    }
    this.resetDialect();
  }

  resetDialect(): void {
    if (this.#state.tenantDialect === 'sqlite')
      this.#state.settings.assign({ scope: 'session', name: dialectVariable, value: 'sqlite' });
  }

  #threadsFor({ text }: StatementText): TranslationThreads | undefined {
    return text.length < largeTextMin ? undefined : this.#services.threads;
  }

  async #translateIn(threads: TranslationThreads, { text }: StatementText): Promise<readonly Plan[]> {
    const plans = await threads.run('translate', this.#state.settings.dialect, text, this.#state);
    return plans === null ? translateStatement(this.#dialect, text, this.#state) : decodePlans(plans);
  }

  get #dialect(): Dialect {
    const { dialect } = this.#services;
    if (this.#state.settings.dialect === 'duckdb') return new ColumnstoreDialect(dialect);
    return this.#state.settings.dialect === 'sqlite' ? new NativeDialect(dialect) : dialect;
  }
}

/** The bytes of a single-byte character set are scanned as characters, since its names are not UTF-8. */
const isScannedAsUtf8Bytes = ({ textIsBytes }: StatementText, { settings }: SessionState): boolean =>
  textIsBytes && settings.clientCharacterSet === undefined;

function decoded(sent: StatementText, state: SessionState): StatementText {
  const from = state.settings.clientCharacterSet;
  if (from === undefined || !beyondAscii.test(sent.text)) return sent;
  const text = from.decode(Buffer.from(sent.text, sent.textIsBytes ? 'latin1' : 'utf8'));
  const { noBackslashEscapes, ansiQuotes } = state;
  // The bytes after an introducer such as `_binary` are not in the client's character set.
  visitTokens(text, { noBackslashEscapes, ansiQuotes, textIsBytes: false }, ({ kind, start, end }) => {
    const isIntroduced = (kind === 'string' || kind === 'blob') && text[start] === '_';
    if (isIntroduced && beyondAscii.test(text.slice(start, end)))
      throw new ObError('OBS_SQL_INVALID_TEXT', { charset: from.name });
  });
  return { text, textIsBytes: false };
}
