/**
 * The plan of one client statement: the contract between the dialect, which parses MySQL text, and the
 * session, which runs plans on the tenant's engine and responds. Data only; neither side imports anything
 * else from the other.
 *
 * The dialect never accesses the engine. It requests table metadata with a `tables` plan.
 */
import type { ProcedureName } from '../api/client-protocol.ts';
import type { ServerOperations } from '../api/operations.ts';
import type { Cell, Column } from '../base/cell.ts';
import type { Weights } from '../base/collations.ts';
import type { ObError } from '../base/errors.ts';
import type { WallMicros } from '../base/scalars.ts';
import type { RowStream } from '../tenant/engine.ts';
import type { AdminStatement } from './admin/statement.ts';
import type { TenantAccess } from './directory.ts';
import type { TranslationThreads } from './translation/translation-threads.ts';
import type { AcceptedKinds, ParameterKind } from './parameter-kinds.ts';

export type StatementClass =
  | 'select'
  | 'insert'
  | 'update'
  | 'delete'
  /** DDL commits the open transaction first, as in MySQL. */
  | 'ddl'
  /** SAVEPOINT, RELEASE or ROLLBACK TO. Outside a transaction the first is a no-op and the others fail. */
  | 'savepoint'
  /** Any user may run SHOW, EXPLAIN and the like on the tenant's own schema. */
  | 'show';

export type PlanParameter =
  /** The client's n-th `?`, counted from 0. */
  | { readonly kind: 'client'; readonly index: number }
  | { readonly kind: 'value'; readonly value: Cell }
  /** The single value returned by the statement's first plan. See `write-steps.ts`. */
  | { readonly kind: 'first-result' };

/**
 * The source of an inserted row's id: the table, the statement, or the client's n-th `?`, which may defer to
 * the table.
 */
export type IdSource = 'made' | 'given' | number;

/** Any plan may have warnings. SHOW WARNINGS lists them after the statement has succeeded. */
interface Warned {
  readonly warnings?: readonly ObError[];
}

/** What the dialect knows of a result column. */
export interface ResultType {
  /** True for a quotient or an average, which has more digits than it shows. */
  readonly isUnrounded?: true;
  /** Undefined if the column's values determine its type. */
  readonly type: string | undefined;
  /** Without a `type`, the declaration of the adopted column that the values come from. */
  readonly sentAs?: string;
  /** The maximum number of characters in a value. */
  readonly length: number | undefined;
  readonly nullable: boolean;
  /** True for a FLOAT. */
  readonly isSingle?: true;
  /** True for a table column, whose type and keys the engine knows. */
  readonly isStored: boolean;
  /** That table's name in the statement. */
  readonly table: string | undefined;
}

export interface EnginePlan extends Warned {
  readonly kind: 'engine';
  readonly class: StatementClass;
  /** The privileges that the plan needs besides the one for its class. */
  readonly alsoNeeds?: readonly Privilege[];
  /** The parts of DDL that the class `ddl` needs. If absent, it needs all. */
  readonly schemaNeeds?: readonly Privilege[];
  /** One statement in SQLite's dialect. */
  readonly sql: string;
  /** One entry for each `?` in `sql`, in order. If absent, the client's parameters are used unchanged. */
  readonly parameters?: readonly PlanParameter[];
  /** The plan takes the tenant's writer although it only reads (SELECT … FOR UPDATE with autocommit off). */
  readonly locking?: boolean;
  /** The lock only keeps its rows unchanged, which a read-only transaction's snapshot does too. */
  readonly sharesLock?: boolean;
  /** Each row's id source, in order, for an INSERT whose table generates ids. Empty if all are generated. */
  readonly ids?: readonly IdSource[];
  /** In a multi-table write, the number of rows that the earlier steps changed. */
  readonly earlierChanges?: number;
  /** The types of the first result columns, in order. */
  readonly resultTypes?: readonly ResultType[];
  /** The plan depends on no session value, so a prepared statement may keep it until the schema changes. */
  readonly stable?: boolean;
  /** Parameters of other kinds need another translation, even if the plan is stable. */
  readonly accepted?: AcceptedKinds;
  /** True for DDL that joins the open transaction, as in SQLite. */
  readonly transactional?: boolean;
  /** The savepoint that must exist for RELEASE or ROLLBACK TO. */
  readonly savepointWanted?: string;
  /** True with READ_CONSISTENCY(WEAK), which allows slightly stale reads. */
  readonly weak?: boolean;
  /** For SQL_CALC_FOUND_ROWS, the plan that counts the rows without the LIMIT. */
  readonly foundRows?: EnginePlan;
  /** The statement's client library clause, which consumes its last parameter. */
  readonly clause?: 'request-id' | 'read-bound' | 'unused';
}

export const lockFunctions = [
  'get_lock',
  'release_lock',
  'release_all_locks',
  'is_free_lock',
  'is_used_lock',
] as const;
export type LockFunction = (typeof lockFunctions)[number];

export interface LockPlan {
  readonly kind: 'lock';
  readonly calls: readonly { readonly action: LockFunction; readonly argumentCount: number }[];
  /** A query whose single row holds the arguments of all calls, starting at the second column. */
  readonly arguments: EnginePlan;
  /** The result query, whose parameters are the values of the calls. Null for DO. */
  readonly result: EnginePlan | null;
}

export interface Assignment {
  /** The scope `transaction` applies only to the next transaction. */
  readonly scope: 'session' | 'global' | 'user' | 'transaction';
  /** The name in lower case, without `@`. */
  readonly name: string;
  readonly value: Cell;
  readonly column?: number;
  /** `= DEFAULT`, for a variable whose default means more than its value. */
  readonly unsets?: true;
}

export type Privilege =
  | 'ALL'
  | 'SELECT'
  | 'INSERT'
  | 'UPDATE'
  | 'DELETE'
  /** All of the next seven. */
  | 'DDL'
  | 'CREATE'
  | 'DROP'
  | 'REFERENCES'
  | 'INDEX'
  | 'ALTER'
  | 'CREATE VIEW'
  | 'TRIGGER'
  | 'SUPER'
  | 'REPLICATION SLAVE'
  | 'CREATE USER'
  | 'GRANT OPTION';

/**
 * CREATE, ALTER and SET PASSWORD carry clear text, hashed at once and never stored, logged or echoed. A name
 * is the key of an account (`accounts.ts`).
 */
export type UserStatement =
  | {
      readonly kind: 'create';
      readonly users: readonly {
        readonly name: string;
        readonly password: string;
        readonly locked: boolean;
        readonly requiresTls?: boolean;
      }[];
      readonly ifNotExists: boolean;
    }
  | {
      readonly kind: 'alter';
      /** A null `name` is the current user. Absent fields stay as they are. */
      readonly users: readonly {
        readonly name: string | null;
        readonly password?: string;
        /** The password after REPLACE, which must be the current one. */
        readonly oldPassword?: string;
        readonly locked?: boolean;
        readonly requiresTls?: boolean;
      }[];
      readonly ifExists: boolean;
    }
  | { readonly kind: 'drop'; readonly names: readonly string[]; readonly ifExists: boolean }
  | {
      readonly kind: 'grant' | 'revoke';
      readonly privileges: readonly Privilege[];
      readonly names: readonly string[];
      /** The database after ON: null for the current one, and absent for `*.*`. */
      readonly database?: string | null;
    }
  /** A null `name` is the current user. */
  | { readonly kind: 'show-grants'; readonly name: string | null };

export interface RowsAnswer {
  readonly kind: 'rows';
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
  /** Present for a large result, whose `rows` is empty. The reader must close this stream. */
  readonly rest?: RowStream;
  /** Present for a write with RETURNING. */
  readonly written?: { readonly changes: number };
}

export interface OkAnswer {
  readonly kind: 'ok';
  readonly info?: string;
  readonly changes?: number;
}

export type PlanAnswer = RowsAnswer | OkAnswer;

export interface BeginPlan {
  readonly kind: 'begin';
  readonly readOnly: boolean;
  /** READ WRITE was specified, so the transaction may write regardless of the session's default. */
  readonly writes?: boolean;
  /** SQLite's IMMEDIATE or EXCLUSIVE: it takes the writer at once, at every isolation level. */
  readonly immediate?: boolean;
  /** LOCK TABLES … READ: it ends with UNLOCK TABLES. */
  readonly locksTables?: boolean;
  /** The transaction must see one consistent snapshot. Without `writes` it is read-only. */
  readonly snapshot?: boolean;
}

export interface DatabasePlan {
  readonly kind: 'database';
  readonly action: 'create' | 'alter' | 'drop';
  /** The default collation of new tables. */
  readonly collation?: string;
  readonly name: string;
  /** The statement has IF NOT EXISTS or IF EXISTS. */
  readonly conditional: boolean;
}

/**
 * ALTER TABLE, CREATE TRIGGER or DROP TRIGGER. `apply` runs in one write transaction with foreign keys off,
 * and reads the table there: a rebuild must not start from a schema that another client has changed since.
 */
export interface AlterPlan {
  readonly kind: 'alter';
  /** As in `EnginePlan`. */
  readonly schemaNeeds?: readonly Privilege[];
  /** The privileges required besides those. */
  readonly alsoNeeds?: readonly Privilege[];
  apply(query: SchemaQuery): Promise<void>;
}

/** A query in DuckDB's dialect. */
export interface ColumnstorePlan {
  readonly kind: 'columnstore';
  readonly sql: string;
}

export type Plan = Action & Warned;

export type TransactionPlan =
  | BeginPlan
  /** LOCK TABLES … WRITE. It commits, and releases the earlier lock. */
  | { readonly kind: 'lock-tables' }
  /** UNLOCK TABLES commits if tables are locked. */
  | { readonly kind: 'unlock' }
  /** With `chain`, the next transaction begins at once. */
  | { readonly kind: 'commit' | 'rollback'; readonly chain?: boolean };

type Action =
  | EnginePlan
  | TransactionPlan
  /** `values`: the query that computes the values of the assignments that have a `column` */
  | {
      readonly kind: 'set';
      readonly assignments: readonly Assignment[];
      readonly values?: EnginePlan;
      /** The client's later statements will run in other sessions (`base/last-use.ts`). */
      readonly isLastUse?: boolean;
    }
  | { readonly kind: 'use'; readonly schema: string }
  | DatabasePlan
  | LockPlan
  | AlterPlan
  | ColumnstorePlan
  | RowsAnswer
  | OkAnswer
  /** A SELECT over virtual views (oceanbase.*, information_schema.*), which `runView` executes. */
  | { readonly kind: 'view'; readonly sql: string; readonly parameters?: readonly PlanParameter[] }
  | { readonly kind: 'admin'; readonly statement: AdminStatement }
  | { readonly kind: 'procedure'; readonly name: ProcedureName }
  | { readonly kind: 'user'; readonly statement: UserStatement }
  /** SHOW WARNINGS, SHOW ERRORS: the session's own. */
  | { readonly kind: 'warnings'; readonly errorsOnly: boolean; readonly countOnly: boolean }
  /** KILL [CONNECTION | QUERY] n. */
  | { readonly kind: 'kill'; readonly connectionId: number; readonly query: boolean }
  /** The session must load these tables (if none, the database's stored name) and translate again. */
  | { readonly kind: 'tables'; readonly names: readonly string[] }
  | { readonly kind: 'error'; readonly error: ObError };

export interface TableColumn {
  readonly name: string;
  readonly declaredType: string;
  /** The declared MySQL type in lower case. Absent for lenient columns, which include all native ones. */
  readonly mysqlType?: string;
  /** True if the column or its table declares a binary collation, so that LIKE is case-sensitive too. */
  readonly bytewise?: boolean;
  /** True if the column or its table is declared with a `_ci` collation. */
  readonly caseless?: boolean;
  /** The weights of a `_ci` column. Absent from a stored column that ignores only ASCII case. */
  readonly weights?: Weights;
  /** MySQL's name of the collation, if one is declared. */
  readonly collation?: string;
  readonly fillsKey?: boolean;
  /** True if the column takes only the characters of its set. */
  readonly keepsSet?: boolean;
  readonly notNull: boolean;
  readonly defaultSql: string | null;
  readonly autoIncrement: boolean;
  /** The column is GENERATED ALWAYS AS. */
  readonly generated: boolean;
}

export interface TableKey {
  readonly index: string;
  readonly name: string;
  readonly unique: boolean;
  readonly fullText?: true;
  /** An expression has a null `name`. */
  readonly columns: readonly { readonly name: string | null; readonly descending: boolean }[];
}

/** A table or view as its schema describes it. The session may keep it until the next DDL or role change. */
export interface TableShape {
  readonly name: string;
  readonly view: boolean;
  /** The statement will be stored in the schema, so it may use only SQLite's own functions on this table. */
  readonly portable?: boolean;
  readonly fullText?: boolean;
  /** The CREATE text that SQLite stores. */
  readonly sql: string;
  readonly columns: readonly TableColumn[];
  readonly primaryKey: readonly string[];
  readonly keys: readonly TableKey[];
  /** The table's indexes and triggers. */
  readonly attached: readonly {
    readonly kind: 'index' | 'trigger';
    readonly name: string;
    readonly sql: string;
  }[];
  readonly foreignKeys: readonly {
    readonly table: string;
    readonly from: readonly string[];
    readonly to: readonly string[];
    readonly onUpdate: string;
    readonly onDelete: string;
  }[];
  /** The other tables that have a foreign key to this one. */
  readonly referencedBy: readonly string[];
}

/** Reads the tenant's schema for the dialect and the views: an internal, read-only engine call. */
export type SchemaQuery = (sql: string, parameters?: readonly Cell[]) => Promise<RowsAnswer>;

export interface DialectContext {
  readonly tenant: string;
  readonly sys: boolean;
  /** The database that the client selected, or null. */
  readonly schema: string | null;
  /** `name@host` as USER() shows it. */
  readonly user: string;
  readonly connectionId: number;
  /** NO_BACKSLASH_ESCAPES in sql_mode. */
  readonly noBackslashEscapes: boolean;
  /** The `_client_name` of the client's driver, which indicates how it escapes values. */
  readonly clientName?: string | undefined;
  /** ANSI_QUOTES in sql_mode: "x" is an identifier. */
  readonly ansiQuotes: boolean;
  /** PIPES_AS_CONCAT in sql_mode: `||` joins texts, else it is OR. */
  readonly pipesAsConcat: boolean;
  /** NO_AUTO_VALUE_ON_ZERO in sql_mode, used to restore dumps: 0 is a normal id; only NULL generates one. */
  readonly noAutoValueOnZero: boolean;
  /**
   * The client's bytes were not UTF-8: each character of the text is one byte. Literals and names must be
   * read back as UTF-8, and as blobs where they are not.
   */
  readonly textIsBytes: boolean;
  /** The kinds of the bound values. The list is empty while a statement is only prepared. */
  readonly parameterKinds: readonly ParameterKind[];
  /** The settings `sql_select_limit` and `sql_safe_updates`. */
  readonly selectLimit?: number | undefined;
  readonly safeUpdates: boolean;
  /** The setting `ob_refuse_differences`. */
  readonly refusesDifferences?: boolean | undefined;
  /** True if the client lacks CLIENT_FOUND_ROWS, so that a row counts as affected only if it changes. */
  readonly countsChangedRows?: boolean | undefined;
  /** Absent for UTC. */
  readonly timeZone?: string | undefined;
  /** The collation of new tables, or null if unset. If undefined, respond with an empty `tables` plan. */
  readonly defaultCollation: string | null | undefined;
  readonly autocommit: boolean;
  readonly inTransaction: boolean;
  /** True if this server currently accepts no writes for the tenant. */
  readonly readOnly: boolean;
  readonly lastInsertId: number | bigint;
  readonly rowCount: number;
  readonly foundRows: number;
  readonly wall: WallMicros;
  /** Returns a session variable that the client set, by lower-case name. Undefined if the default applies. */
  variable(name: string): Cell | undefined;
  userVariable(name: string): Cell;
  /** Null if the table does not exist. If undefined, it is not loaded: respond with a `tables` plan. */
  table(name: string): TableShape | null | undefined;
  /**
   * Whether a name (null for the current database) means the tenant's database. If the result is undefined,
   * respond with an empty `tables` plan.
   */
  isOwnDatabase(name: string | null): boolean | undefined;
}

/**
 * The dialect's entry points, as the session gets them (`dialect/translate.ts` exports functions of these
 * shapes):
 *
 * - `splitStatements(text, mode)`: the statements of a multi-statement text, without their semicolons;
 *   bounded.
 * - `countParameters(text, mode)`: `?` outside literals and comments, of one statement.
 * - `translate(text, context)`: one statement. Several plans run in order as one unit (one write transaction
 *   when more than one is an engine plan) and the last one's answer is the statement's. Never throws for what
 *   a client may send: errors are plans. An empty statement (comments only) is `[{ kind: 'ok' }]`.
 */
export interface Dialect {
  splitStatements(text: string, mode: LexicalMode): readonly string[];
  countParameters(text: string, mode: LexicalMode): number;
  translate(text: string, context: DialectContext): readonly Plan[];
}

export type LexicalMode = Pick<
  DialectContext,
  | 'noBackslashEscapes'
  | 'clientName'
  | 'ansiQuotes'
  | 'pipesAsConcat'
  | 'refusesDifferences'
  | 'noAutoValueOnZero'
  | 'textIsBytes'
  | 'timeZone'
>;

export interface SessionRow {
  readonly connectionId: number;
  readonly user: string;
  readonly tenant: string;
  readonly host: string;
  readonly schema: string | null;
  readonly command: string;
  readonly seconds: number;
  readonly inTransaction: boolean;
  /** The running statement as it was sent. Only its `shownText` may leave the server. */
  readonly statement?: string | undefined;
}

/** What `runView` may see. A user tenant's session sees its own tenant only. */
export interface ViewContext {
  readonly tenant: string;
  readonly sys: boolean;
  readonly schema: string | null;
  readonly operations: ServerOperations;
  readonly rowsMax: number;
  /** Queries the tenant's own schema, for information_schema. */
  readonly query: SchemaQuery;
  readonly dialect: DialectContext;
  sessions(): readonly SessionRow[];
}

export interface AdminContext {
  readonly tenant: string;
  readonly sys: boolean;
  readonly operations: ServerOperations;
}

/**
 * What the front-end needs of the dialect, the views and the admin statements. `sql/statement-services.ts` is
 * the real set; tests may pass a smaller one.
 */
export interface StatementServices {
  readonly dialect: Dialect;
  /** The threads that run the real dialects on large texts. Without them, `dialect` gets every text. */
  readonly threads?: TranslationThreads;
  runView(sql: string, parameters: readonly Cell[], context: ViewContext): Promise<RowsAnswer>;
  executeAdmin(statement: AdminStatement, context: AdminContext): Promise<PlanAnswer>;
  /** Resolves with null if the table does not exist. */
  loadTableShape(query: SchemaQuery, name: string): Promise<TableShape | null>;
  renewTriggers?(tenant: TenantAccess): Promise<void>;
}
