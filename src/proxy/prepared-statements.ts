/**
 * A session's prepared statements, as the proxy keeps them to define them on another server: the text and the
 * parameter types that were bound last. Long data stays here until the execution, so that it goes to the
 * server that runs the statement. Statement ids are the same on every server, and commands are forwarded
 * unchanged.
 */
import { ObError } from '../base/errors.ts';
import type { Classification } from '../client/retry-rules.ts';
import { ByteReader } from '../mysql/byte-reader.ts';
import { libsqlCommand, libsqlTextOf } from '../mysql/libsql-command.ts';
import {
  longDataBytesMax,
  longDataPieceBytes,
  preparedBytesMax,
  preparedStatementsMax,
} from '../mysql/limits.ts';
import type { PacketWriter } from '../mysql/packet-writer.ts';
import { noBytes, proxyCommand } from '../mysql/proxy-frames.ts';
import { command, lastPreparedId } from '../mysql/wire-constants.ts';
import type { ServerLink } from './server-link.ts';

export interface ProxiedStatement {
  readonly id: number;
  readonly text: Uint8Array;
  readonly parameterCount: number;
  readonly classification: Classification;
  /** The parameter types that the client bound last. */
  types: Uint8Array;
  /** The COM_STMT_SEND_LONG_DATA payloads, or null if they exceeded the limit. */
  longData: Uint8Array[] | null;
}

export interface StatementsSnapshot {
  readonly statements: readonly ProxiedStatement[];
  readonly lastId: number;
  readonly longDataBytes: number;
}

/** COM_STMT_EXECUTE up to its NULL bitmap. */
const executeHeadBytes = 10;

export class ProxiedStatements {
  readonly #statements = new Map<number, ProxiedStatement>();
  #lastId = 0;
  #bytes = 0;
  #longDataBytes = 0;

  snapshot(): StatementsSnapshot {
    const statements = [...this.#statements.values()];
    return { statements, lastId: this.#lastId, longDataBytes: this.#longDataBytes };
  }

  restore({ statements, lastId, longDataBytes }: StatementsSnapshot): void {
    for (const statement of statements) {
      // A view would keep the whole received message in memory.
      const { id, text, types } = statement;
      this.#statements.set(id, {
        ...statement,
        text: new Uint8Array(text),
        types: types.length === 0 ? noBytes : new Uint8Array(types),
      });
      this.#bytes += text.length;
    }
    this.#lastId = lastId;
    this.#longDataBytes = longDataBytes;
  }

  /** A server counts only its own statements. Throws OBS_SQL_TOO_MANY_PREPARED, OBS_SQL_PREPARED_BYTES. */
  mustHaveRoom(textBytes: number): void {
    if (this.#statements.size >= preparedStatementsMax)
      throw new ObError('OBS_SQL_TOO_MANY_PREPARED', { max: preparedStatementsMax });
    if (this.#bytes > 0 && this.#bytes + textBytes > preparedBytesMax)
      throw new ObError('OBS_SQL_PREPARED_BYTES', { max: preparedBytesMax });
  }

  /** `response`: the beginning of the server's answer to COM_STMT_PREPARE. */
  add(link: ServerLink, text: Buffer, classification: Classification, response: Buffer): void {
    const reader = new ByteReader(response, 5);
    const id = reader.u32('statement id');
    reader.skip(2, 'column count');
    const parameterCount = reader.u16('parameter count');
    const statement = {
      id,
      text: new Uint8Array(text),
      parameterCount,
      classification,
      types: noBytes,
      longData: [],
    };
    this.#statements.set(id, statement);
    this.#lastId = id;
    this.#bytes += text.length;
    link.statements.set(id, noBytes);
  }

  /** The SQL that a command runs. */
  textOf(payload: Buffer): Uint8Array {
    if (payload[0] === command.statementExecute) return this.find(payload)?.text ?? noBytes;
    return payload[0] === libsqlCommand ? libsqlTextOf(payload) : payload.subarray(1);
  }

  /** The statement that a command names, if there is one. */
  find(payload: Buffer): ProxiedStatement | undefined {
    const id = payload.length < 5 ? 0 : payload.readUInt32LE(1);
    return this.#statements.get(id === lastPreparedId ? this.#lastId : id);
  }

  /** Records the types of a COM_STMT_EXECUTE; false if it has none. The server reports malformed packets. */
  bind(statement: ProxiedStatement, payload: Buffer): boolean {
    const flagAt = executeHeadBytes + ((statement.parameterCount + 7) >> 3);
    const end = flagAt + 1 + 2 * statement.parameterCount;
    if (payload.length < end || payload[flagAt] !== 1) return false;
    const { types } = statement;
    if (payload.compare(types, 0, types.length, flagAt + 1, end) !== 0)
      statement.types = new Uint8Array(payload.subarray(flagAt + 1, end));
    return true;
  }

  /** Sends what the server needs before a command on this statement. If `binds`, the command has types. */
  sendAhead(link: ServerLink, statement: ProxiedStatement, binds: boolean, writer: PacketWriter): void {
    const { id, text, types, longData } = statement;
    const known = link.statements.get(id);
    if (known === undefined || (known !== types && !binds)) {
      writer
        .start(0)
        .begin()
        .u8(proxyCommand.define)
        .u32(id)
        .u16(types.length / 2);
      link.send(writer.bytes(types).bytes(text).end().take());
    }
    if (known !== types) link.statements.set(id, types);
    for (const payload of longData ?? []) link.send(writer.start(0).begin().bytes(payload).end().take());
  }

  /** Closes those of the link's statements that the client has closed. */
  closeRemoved(link: ServerLink, writer: PacketWriter): void {
    for (const id of link.statements.keys()) if (!this.#statements.has(id)) closeAt(link, id, writer);
  }

  /** This command has no response: an excess is reported by the execution. */
  addLongData(payload: Buffer): void {
    const statement = this.#statements.get(payload.length < 7 ? 0 : payload.readUInt32LE(1));
    if (statement === undefined || statement.longData === null) return;
    if (this.#longDataBytes + longDataPieceBytes + payload.length > longDataBytesMax) {
      this.dropLongData(statement);
      statement.longData = null;
      return;
    }
    this.#longDataBytes += longDataPieceBytes + payload.length;
    statement.longData.push(new Uint8Array(payload));
  }

  dropLongData(statement: ProxiedStatement): void {
    if (statement.longData?.length === 0) return;
    for (const { length } of statement.longData ?? []) this.#longDataBytes -= longDataPieceBytes + length;
    statement.longData = [];
  }

  remove(statement: ProxiedStatement): void {
    this.dropLongData(statement);
    this.#statements.delete(statement.id);
    this.#bytes -= statement.text.length;
  }

  clear(): void {
    for (const statement of this.#statements.values()) this.remove(statement);
  }
}

export function closeAt(link: ServerLink | undefined, id: number, writer: PacketWriter): void {
  if (link?.statements.delete(id) === true)
    link.send(writer.start(0).begin().u8(command.statementClose).u32(id).end().take());
}
