/**
 * Session state that persists between statements, as seen by the dialect and the connection: variables,
 * current schema, LAST_INSERT_ID, ROW_COUNT and warnings. It has no engine access; `session.ts` runs
 * statements and records their outcomes here.
 */
import { describeCollation, usualCollation } from '../base/collations.ts';
import type { Cell, Column } from '../base/cell.ts';
import { type ObError, reviveError } from '../base/errors.ts';
import type { WallMicros } from '../base/scalars.ts';
import { errorFields } from '../mysql/answers.ts';
import type { SessionPurpose } from '../mysql/proxy-login.ts';
import type { Clock } from '../platform/clock.ts';
import type { DoneResult, PacketBatch, RowBatch, RowStream } from '../tenant/engine.ts';
import { DatabaseNames, databaseNameVariable, isSystemDatabase } from './database-names.ts';
import type { TenantAccess } from './directory.ts';
import { type CommandRunner, plainRunner } from './identified-command.ts';
import { warningsMax } from './limits.ts';
import { type DialectName, dialectVariable } from './native/tenant-dialect.ts';
import { localZoneVariable } from './native/local-zone.ts';
import { libsqlClient, obeysLate, ownClient } from './native/client-escapes.ts';
import type { DialectContext, EnginePlan, IdSource, RowsAnswer, TableShape } from './plan.ts';
import type { PrivilegeSet } from './privileges.ts';
import type { SessionHost } from './session-host.ts';
import { SessionSettings } from './session-settings.ts';
import type { PlannedSchema } from '../tenant/engine.ts';
import { type TableShapes, tableKey, tableShapesOf } from './table-shapes.ts';
import { type WholeDoubles, wholeDoublesVariable } from './whole-doubles.ts';
import type { ParameterKind } from './parameter-kinds.ts';

export interface SessionOwner {
  readonly tenant: TenantAccess;
  readonly user: string;
  /** The key of the account, if the session began with a login. */
  readonly account?: string;
  readonly host: string;
  /** The privileges as of login. */
  readonly privileges: PrivilegeSet;
  readonly passwordHash?: Uint8Array;
  readonly connectionId: number;
  /** The `_client_name` of the client's driver. */
  readonly clientName?: string | undefined;
  /** True for a MySQL client without CLIENT_FOUND_ROWS. */
  readonly countsChangedRows?: boolean;
  /** Set for a proxy's client, and for the client library in direct mode. */
  readonly purpose?: SessionPurpose;
}

export interface Warning {
  readonly level: 'Error' | 'Warning' | 'Note';
  readonly number: number;
  readonly message: string;
}

const sysTenantName = 'sys';
const expression = (name: string): Column => ({ name, declaredType: null, table: null, originColumn: null });

export class SessionState implements DialectContext {
  owner: SessionOwner;
  settings = new SessionSettings();
  readonly shapes: TableShapes;
  readonly databases: DatabaseNames;
  readonly #clock: Clock;
  readonly #limits: SessionHost['limits'];
  readonly #isInTransaction: () => boolean;
  /** Every write and commit of the current command goes through it. A proxy's request id replaces it. */
  runner: CommandRunner = plainRunner;
  textIsBytes = false;
  parameterKinds: readonly ParameterKind[] = [];
  lastInsertId: number | bigint = 0;
  /** -1 after a statement with rows and after an error, as ROW_COUNT() has it. */
  rowCount = 0;
  foundRows = 0;
  /** The number of rows that the session has changed on this server. */
  totalChanges = 0;
  /** SQLite's changes(). It is undefined before the session's first write, and null if it is not known. */
  lastChanges: number | null | undefined;
  /** An upsert may or may not have made a row id, so SQLite's last_insert_rowid() is not known. */
  doubtsRowid = false;
  /** The client has received a statement's OK packet. Tracked only for drivers that match `obeysLate`. */
  hasSeenOk = false;
  /**
   * A ROLLBACK, a reset or `SET autocommit = 1` has failed. Pools and frameworks assume that these succeed or
   * that the connection is dead, and would send later writes into a transaction that nobody commits.
   */
  mustClose = false;
  /** The tables loaded for the current statement. */
  loadedTables: ReadonlyMap<string, TableShape | null> = new Map();
  /** The schema that the current statement is translated for. */
  plannedFor: PlannedSchema | undefined;
  /** It may have had an effect, so it cannot be translated again. If it writes, it holds the writer. */
  hasBegun = false;
  /** True if the database's stored name was read for the statement being translated. */
  loadedDatabaseName = false;
  /** The default collation, which is read along with the database's stored name. */
  defaultCollation: string | null | undefined;
  /** The tenant's default collation, as this session last saw it. */
  tenantCollation: string | null = null;
  /** A counter of changes to the warnings and the database names. */
  version = 0;
  #warnings: readonly Warning[] = [];
  /** As it was at login, or as this session has stored it since. */
  storedWholeDoubles: WholeDoubles | undefined;
  /** Likewise. */
  tenantDialect: DialectName = 'mysql';
  /** Likewise, or as a statement has found it. */
  localZone: string | undefined;

  constructor(
    owner: SessionOwner,
    { clock, limits }: Pick<SessionHost, 'clock' | 'limits'>,
    isInTransaction: () => boolean,
  ) {
    this.owner = owner;
    this.shapes = tableShapesOf(owner.tenant.engine);
    this.databases = new DatabaseNames(owner.tenant.name);
    this.#clock = clock;
    this.#limits = limits;
    this.#isInTransaction = isInTransaction;
  }

  get tenant(): string {
    return this.owner.tenant.name;
  }
  get schema(): string | null {
    return this.databases.current;
  }
  get sys(): boolean {
    return this.owner.tenant.name === sysTenantName;
  }
  get user(): string {
    return `${this.owner.user}@${this.owner.host}`;
  }
  get connectionId(): number {
    return this.owner.connectionId;
  }
  get noBackslashEscapes(): boolean {
    return this.settings.noBackslashEscapes || this.settings.dialect !== 'mysql';
  }
  get clientName(): string | undefined {
    const { clientName } = this.owner;
    // Until its first OK packet, such a driver escapes values as an unknown one may.
    return obeysLate(clientName) && !this.hasSeenOk ? undefined : clientName;
  }
  get ansiQuotes(): boolean {
    return this.settings.ansiQuotes;
  }
  get pipesAsConcat(): boolean {
    return this.settings.pipesAsConcat;
  }
  get noAutoValueOnZero(): boolean {
    return this.settings.noAutoValueOnZero;
  }
  get timeZone(): string | undefined {
    return this.settings.timeZone;
  }
  get selectLimit(): number | undefined {
    return this.settings.selectLimit;
  }
  get safeUpdates(): boolean {
    return this.settings.safeUpdates;
  }
  get refusesDifferences(): boolean {
    return this.settings.refusesDifferences;
  }
  get countsChangedRows(): boolean {
    return this.owner.countsChangedRows === true;
  }
  get autocommit(): boolean {
    return this.settings.autocommit;
  }
  get inTransaction(): boolean {
    return this.#isInTransaction();
  }
  get readOnly(): boolean {
    // A proxy's address is always writable, whichever server answers, unless the login names a site.
    const { purpose = 'site', tenant } = this.owner;
    return purpose === 'site' && !tenant.writable();
  }
  get wall(): WallMicros {
    return this.#clock.wall();
  }
  get warnings(): readonly Warning[] {
    return this.#warnings;
  }
  set warnings(warnings: readonly Warning[]) {
    this.#warnings = warnings;
    this.version++;
  }
  get warningCount(): number {
    return this.#warnings.length;
  }

  /** Judges by the text, for callers that have no plan yet. */
  isWeakRead(text: string): boolean {
    const isWeak =
      this.settings.weakReads || this.owner.purpose === 'replica' || /read_consistency/i.test(text);
    return isWeak && /^\s*(\/\*\+[^*]*\*\/\s*)?select\b/i.test(text);
  }

  /** Null if the tenant's rule is not known yet. */
  get wholeDoubles(): WholeDoubles | null | undefined {
    return this.settings.wholeDoubles ?? this.#tenantWholeDoubles;
  }

  get #tenantWholeDoubles(): WholeDoubles | null | undefined {
    return this.storedWholeDoubles ?? this.owner.tenant.inheritedWholeDoubles?.();
  }

  variable(name: string): Cell | undefined {
    if (name === wholeDoublesVariable) return this.wholeDoubles;
    if (name === `global.${wholeDoublesVariable}`) return this.#tenantWholeDoubles;
    if (name === `global.${dialectVariable}`) return this.tenantDialect;
    if (name.endsWith(localZoneVariable)) return this.localZone ?? '';
    if (name.endsWith(databaseNameVariable)) return this.databases.stored ?? '';
    if (name.endsWith('max_allowed_packet')) return this.#limits.statementBytesMax;
    if (name.startsWith('sqlite.')) return this.#sqliteCounter(name.slice('sqlite.'.length));
    if (name === 'pragma.busy_timeout') return this.settings.lockWaitMs ?? this.#limits.lockWaitMs;
    const msMax = this.#limits.statementMsMax;
    if (name === 'global.ob_write_timeout') return msMax * 1_000;
    if (name === 'ob_write_timeout')
      return Math.round(Math.min(this.settings.chosenTimeoutMs(true) ?? msMax, msMax) * 1_000);
    if (name === 'collation_connection') return this.settings.variable(name) ?? this.#usualCollation();
    if (/^(global\.)?collation_/.test(name)) return this.tenantCollation ?? undefined;
    return this.settings.variable(name);
  }

  /** As in MySQL, literals ignore case even if new tables do not. */
  #usualCollation(): string | undefined {
    if (this.tenantCollation === null) return undefined;
    // A login must name a collation, but the users of our own clients have chosen none.
    const isOwnClient = this.owner.clientName === ownClient || this.owner.clientName === libsqlClient;
    return (
      this.settings.impliedCollation(!isOwnClient) ??
      (describeCollation(this.tenantCollation).weights !== undefined ? this.tenantCollation : usualCollation)
    );
  }

  /**
   * Null if it is not known. A libSQL client may have made the write in an earlier call, in another session.
   */
  #sqliteCounter(name: string): Cell {
    const initial = this.owner.clientName === libsqlClient ? null : 0;
    if (name === 'total_changes')
      return this.totalChanges === 0 && typeof this.lastChanges !== 'number' ? initial : this.totalChanges;
    if (name === 'changes') return this.lastChanges === undefined ? initial : this.lastChanges;
    if (this.doubtsRowid) return null;
    return Number(this.lastInsertId) === 0 ? initial : this.lastInsertId;
  }

  userVariable(name: string): Cell {
    return this.settings.userVariable(name);
  }

  /** A statement is about to be translated, or to run with a plan that it has kept. */
  planFor(schema: PlannedSchema | undefined): void {
    this.plannedFor = schema;
    this.hasBegun = false;
    if (this.loadedTables.size > 0) this.loadedTables = new Map();
  }

  table(name: string): TableShape | null | undefined {
    const loaded = this.loadedTables.get(tableKey(name));
    return loaded === undefined ? this.shapes.get(name, this.plannedFor) : loaded;
  }

  isOwnDatabase(name: string | null): boolean | undefined {
    if (name === null) return this.databases.currentIsOwn;
    if (this.databases.isOwn(name)) return true;
    return this.loadedDatabaseName || isSystemDatabase(name) ? false : undefined;
  }

  /** A statement begins that is not about the warnings of the one before. */
  clearWarnings(): void {
    if (this.#warnings.length > 0) this.warnings = [];
  }

  addWarnings(warnings: readonly ObError[]): void {
    const added = warnings.map((warning): Warning => {
      const { number, message } = errorFields(warning);
      return { level: 'Warning', number, message };
    });
    if (added.length > 0) this.warnings = [...this.#warnings, ...added].slice(0, warningsMax);
  }

  noteOk(): void {
    this.hasSeenOk ||= obeysLate(this.owner.clientName);
  }

  noteRows(count: number): void {
    this.rowCount = -1;
    this.foundRows = count;
  }

  /** The same stream, which notes its rows, warnings and failure here as it is read. */
  noting(stream: RowStream, countsRows: boolean): RowStream {
    const noted = async <Batch extends RowBatch | PacketBatch>(reading: Promise<Batch>): Promise<Batch> => {
      try {
        const batch = await reading;
        if (countsRows) this.foundRows += 'rows' in batch ? batch.rows.length : batch.count;
        this.addWarnings(batch.warnings.map(reviveError));
        return batch;
      } catch (error) {
        this.noteError(error);
        throw error;
      }
    };
    return {
      ...stream,
      next: () => noted(stream.next()),
      nextPackets: format => noted(stream.nextPackets(format)),
    };
  }

  /**
   * Heeds the ids of a write, and returns the one its client is told. That is the first that the table made,
   * which LAST_INSERT_ID() gives from then on; or else the last that the client gave, of which
   * LAST_INSERT_ID() knows nothing.
   */
  noteIds(
    ids: EnginePlan['ids'],
    { changes, lastInsertRowid: last, remembered, rowid }: DoneResult,
    parameters: readonly Cell[],
  ): number | bigint {
    if (remembered) {
      if (rowid !== 'found') this.lastInsertId = last;
      return last;
    }
    // SQLite has a row id for every table, MySQL an id only where the table generates one.
    const generated = this.generatedIds(ids, parameters);
    if (generated === undefined || changes === 0 || rowid === 'none') return 0;
    this.doubtsRowid =
      rowid === 'doubtful' && (this.doubtsRowid || BigInt(last) !== BigInt(this.lastInsertId));
    const made = Math.min(changes, generated);
    if (made === 0) return last;
    // SQLite tells the last id. Those that one statement has made follow each other.
    const before = made - 1;
    this.lastInsertId =
      typeof last === 'bigint' ? last - BigInt(before) : last > before ? last - before : last;
    return this.lastInsertId;
  }

  /** Counts an INSERT's trailing rows with generated ids. Any generated before an explicit id are unknown. */
  generatedIds(ids: EnginePlan['ids'], parameters: readonly Cell[]): number | undefined {
    if (ids === undefined) return undefined;
    if (ids.length === 0) return Number.POSITIVE_INFINITY;
    const isGiven = (source: IdSource): boolean => {
      if (typeof source !== 'number') return source === 'given';
      const value = parameters[source] ?? null;
      return value !== null && (this.noAutoValueOnZero || String(value) !== '0');
    };
    return ids.length - 1 - ids.findLastIndex(isGiven);
  }

  /** The error becomes the session's only warning. */
  noteError(error: unknown): void {
    const { number, message } = errorFields(error);
    this.warnings = [{ level: 'Error', number, message }];
    this.rowCount = -1;
    // The statement may have been a write.
    this.lastChanges = null;
  }

  warningRows(plan: { readonly errorsOnly: boolean; readonly countOnly: boolean }): RowsAnswer {
    const shown = plan.errorsOnly
      ? this.#warnings.filter(warning => warning.level === 'Error')
      : this.#warnings;
    if (plan.countOnly) {
      const name = plan.errorsOnly ? '@@session.error_count' : '@@session.warning_count';
      return { kind: 'rows', columns: [expression(name)], rows: [[shown.length]] };
    }
    return {
      kind: 'rows',
      columns: [expression('Level'), expression('Code'), expression('Message')],
      rows: shown.slice(0, warningsMax).map(warning => [warning.level, warning.number, warning.message]),
    };
  }
}
