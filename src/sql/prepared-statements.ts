/**
 * The prepared statements of one connection, with the COM_STMT_SEND_LONG_DATA data buffered for their next
 * execution. Limited in count and bytes. A connection never reuses a statement id.
 */
import { ObError } from '../base/errors.ts';
import {
  longDataBytesMax,
  longDataPieceBytes,
  preparedBytesMax,
  preparedStatementsMax,
} from '../mysql/limits.ts';
import type { ParameterTypes } from '../mysql/statement-parameters.ts';
import { lastPreparedId } from '../mysql/wire-constants.ts';
import { preparedParameterBytes } from './limits.ts';
import type { PlannedSchema } from '../tenant/engine.ts';
import type { EnginePlan } from './plan.ts';
import type { StatementText } from './statement-translator.ts';

export interface PreparedStatement {
  readonly id: number;
  readonly source: StatementText;
  readonly parameterCount: number;
  /** The plan, if it is stable. Otherwise each execution translates the statement again. */
  readonly plan: EnginePlan | null;
  /** The session's schema version when the plan was made. */
  schemaVersion: number;
  plannedFor?: PlannedSchema | undefined;
  /** The parameter types that the client bound last. */
  types: ParameterTypes;
  readonly longData: Map<number, Uint8Array[]>;
  /** The deferred error of COM_STMT_SEND_LONG_DATA, which has no response of its own. */
  longDataError: ObError | null;
}

/** Marks the id of a columnstore statement. Proxies keep ids, so the session's next server sees it too. */
const columnstoreMark = 2 ** 31;

export class PreparedStatements {
  readonly #statements = new Map<number, PreparedStatement>();
  /** The numbering continues on the session's next server. */
  lastId = 0;
  /** The total size of the texts and parameters. */
  #bytes = 0;
  #longDataBytes = 0;

  get size(): number {
    return this.#statements.size;
  }

  add(
    source: StatementText,
    parameterCount: number,
    plan: EnginePlan | null,
    isForColumnstore = false,
  ): PreparedStatement {
    if (this.#statements.size >= preparedStatementsMax) {
      throw new ObError('OBS_SQL_TOO_MANY_PREPARED', { max: preparedStatementsMax });
    }
    const bytes = bytesOf({ source, parameterCount, plan });
    if (this.#bytes > 0 && this.#bytes + bytes > preparedBytesMax) {
      throw new ObError('OBS_SQL_PREPARED_BYTES', { max: preparedBytesMax });
    }
    return this.define(
      ++this.lastId + (isForColumnstore ? columnstoreMark : 0),
      source,
      parameterCount,
      plan,
    );
  }

  isForColumnstore({ id }: PreparedStatement): boolean {
    return id > columnstoreMark && id > this.lastId;
  }

  /** Adds or replaces a statement that was prepared on another server. The proxy has enforced the limits. */
  define(
    id: number,
    source: StatementText,
    parameterCount: number,
    plan: EnginePlan | null,
  ): PreparedStatement {
    this.remove(id);
    this.#bytes += bytesOf({ source, parameterCount, plan });
    const statement: PreparedStatement = {
      id,
      source,
      parameterCount,
      plan,
      schemaVersion: 0,
      types: [],
      longData: new Map(),
      longDataError: null,
    };
    this.#statements.set(statement.id, statement);
    return statement;
  }

  /** Throws OBS_SQL_UNKNOWN_PREPARED. Some drivers say 0xFFFFFFFF for the statement prepared last. */
  get(id: number, command: string): PreparedStatement {
    const statement =
      id === lastPreparedId
        ? (this.#statements.get(this.lastId) ?? this.#statements.get(this.lastId + columnstoreMark))
        : this.#statements.get(id);
    if (statement === undefined) {
      throw new ObError('OBS_SQL_UNKNOWN_PREPARED', { statement: id, command });
    }
    return statement;
  }

  /** Adds to a parameter's value. Errors wait for the execution: this command has no answer. */
  addLongData(id: number, position: number, bytes: Uint8Array): void {
    const statement = this.#statements.get(id);
    if (statement === undefined) return;
    const taken = longDataPieceBytes + bytes.length;
    if (position >= statement.parameterCount || this.#longDataBytes + taken > longDataBytesMax) {
      statement.longDataError ??= new ObError('OBS_SQL_LONG_DATA', { max: longDataBytesMax });
      return;
    }
    this.#longDataBytes += taken;
    const parts = statement.longData.get(position);
    if (parts === undefined) statement.longData.set(position, [new Uint8Array(bytes)]);
    else parts.push(new Uint8Array(bytes));
  }

  dropLongData(statement: PreparedStatement): void {
    statement.longDataError = null;
    // Clearing makes a new table, also for a Map that is empty.
    if (statement.longData.size === 0) return;
    for (const parts of statement.longData.values()) {
      for (const part of parts) this.#longDataBytes -= longDataPieceBytes + part.length;
    }
    statement.longData.clear();
  }

  remove(id: number): void {
    const statement = this.#statements.get(id);
    if (statement === undefined) return;
    this.dropLongData(statement);
    this.#statements.delete(id);
    this.#bytes -= bytesOf(statement);
  }

  clear(): void {
    this.#statements.clear();
    this.#bytes = 0;
    this.#longDataBytes = 0;
  }
}

const bytesOf = ({
  source,
  parameterCount,
  plan,
}: Pick<PreparedStatement, 'source' | 'parameterCount' | 'plan'>): number =>
  source.text.length + (plan?.sql.length ?? 0) + parameterCount * preparedParameterBytes;
