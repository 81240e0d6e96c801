/**
 * Handles the command packets of an authenticated connection: decodes each, runs it in the session and sends
 * the response: in one socket write, or batch by batch as the client reads it. Any client input results in a
 * response, an error packet or a closed connection.
 */
import { isUtf8 } from 'node:buffer';
import { setImmediate } from 'node:timers/promises';
import type { Cell, Column } from '../base/cell.ts';
import { isSurvivable, ObError } from '../base/errors.ts';
import { encodeEnd, encodeError, encodeOk } from '../mysql/answers.ts';
import { ByteReader } from '../mysql/byte-reader.ts';
import { encodeLibsqlFailure, libsqlCommand } from '../mysql/libsql-command.ts';
import type { Packet } from '../mysql/packet-reader.ts';
import type { PacketWriter } from '../mysql/packet-writer.ts';
import {
  encodeDeclaredColumns,
  encodeParameters,
  encodeResultSet,
  type ResultFrame,
} from '../mysql/result-set.ts';
import {
  convertParameters,
  decodeParameters,
  withDecimals,
  withDoubles,
} from '../mysql/statement-parameters.ts';
import { wholeTransactionLength } from '../mysql/whole-transaction.ts';
import { capability, command, status } from '../mysql/wire-constants.ts';
import type { RowStream } from '../tenant/engine.ts';
import { toLocal } from '../builtins/values/time-zones.ts';
import { isAboutSession } from './columnstore-dialect.ts';
import type { TokenSession } from './libsql/token-session.ts';
import { statementsPerTurn } from './limits.ts';
import type { EnginePlan, Plan, RowsAnswer } from './plan.ts';
import type { PreparedStatement, PreparedStatements } from './prepared-statements.ts';
import type { Session, StatementAnswer } from './session.ts';
import type { StatementText } from './statement-translator.ts';
import { areAccepted, kindsOf } from './parameter-kinds.ts';
import { bindsIntegers } from './whole-doubles.ts';

/** Where responses go: the client's socket, or a proxy's frames. */
export interface ResponseChannel {
  readonly closed: boolean;
  /** `more`: the response continues. */
  send(bytes: Buffer, more?: boolean): Promise<void> | undefined;
}

interface CommandOptions {
  readonly channel: ResponseChannel;
  readonly writer: PacketWriter;
  readonly session: Session;
  /** Set if the user is a tenant token. */
  readonly token?: TokenSession | undefined;
  readonly capabilities: number;
  readonly resultBytesMax: number;
  /** Returns one line of text for COM_STATISTICS. */
  readonly statistics: () => string;
}

export class ConnectionCommands {
  readonly #channel: ResponseChannel;
  readonly #writer: PacketWriter;
  readonly #session: Session;
  readonly #token: TokenSession | undefined;
  readonly #capabilities: number;
  readonly #resultBytesMax: number;
  readonly #statistics: () => string;
  readonly #prepared: PreparedStatements;
  #hasOpenedCursor = false;

  constructor(options: CommandOptions) {
    this.#channel = options.channel;
    this.#writer = options.writer;
    this.#session = options.session;
    this.#token = options.token;
    this.#capabilities = options.capabilities;
    this.#resultBytesMax = options.resultBytesMax;
    this.#statistics = options.statistics;
    this.#prepared = options.session.parts.prepared;
    options.session.parts.multiStatements = (options.capabilities & capability.multiStatements) !== 0;
  }

  /**
   * Serves any command except COM_QUIT and COM_CHANGE_USER, which the connection handles. Throws the error to
   * send to the client.
   */
  serve(packet: Packet): Promise<void> {
    const { payload } = packet;
    const sequence = packet.sequence + 1;
    if (this.#token !== undefined) return this.#serveToken(this.#token, payload, sequence);
    if (payload[0] === command.statementExecute) return this.#execute(payload, sequence);
    if (payload[0] === command.query) return this.#query(payload, sequence);
    return this.#serveOther(payload, sequence);
  }

  /** Into the writer, in the form that this session's client reads. */
  encodeError(sequence: number, error: unknown): void {
    const writer = this.#writer.start(sequence);
    if (this.#token === undefined) encodeError(writer, error);
    else encodeLibsqlFailure(writer, error, this.#session.inTransaction);
  }

  async #serveToken(token: TokenSession, payload: Buffer, sequence: number): Promise<void> {
    if (payload[0] !== libsqlCommand)
      throw new ObError('OBS_SQL_UNKNOWN_COMMAND', { command: payload[0] ?? 'none' });
    const lines = Buffer.from((await token.serve(payload)).join('\n'));
    this.#writer.start(sequence).begin().u8(Number(this.#session.inTransaction)).bytes(lines).end();
    await this.#send();
  }

  async #serveOther(payload: Buffer, sequence: number): Promise<void> {
    switch (payload[0]) {
      case command.statementPrepare:
        return this.#prepare(payload, sequence);
      case command.statementClose:
        this.#prepared.remove(new ByteReader(payload, 1).u32('statement id'));
        return;
      case command.statementSendLongData:
        return this.#longData(payload);
      case command.statementReset:
        return this.#resetStatement(payload, sequence);
      case command.statementFetch:
        return this.#fetch(payload, sequence);
      case command.ping:
        return this.#ok(sequence);
      case command.initDb:
        await this.#session.useSchema(payload.toString('utf8', 1));
        return this.#ok(sequence);
      case command.fieldList:
        return this.#fieldList(payload, sequence);
      case command.statistics:
        this.#writer.start(sequence).begin().text(this.#statistics()).end();
        return this.#channel.send(this.#writer.take());
      case command.setOption:
        this.#session.parts.multiStatements = new ByteReader(payload, 1).u16('option') === 0;
        encodeEnd(this.#writer.start(sequence), this.#capabilities, this.#frame());
        return this.#channel.send(this.#writer.take());
      case command.resetConnection:
        await this.#session.reset();
        return this.#ok(sequence);
      default:
        throw new ObError('OBS_SQL_UNKNOWN_COMMAND', { command: payload[0] ?? 'none' });
    }
  }

  #frame(moreResults = false): ResultFrame {
    const { timeZone } = this.#session.settings;
    return {
      localTime: timeZone === undefined ? undefined : utc => toLocal(utc, timeZone),
      capabilities: this.#capabilities,
      schema: this.#session.schema ?? '',
      status: this.#session.statusFlags | (moreResults ? status.moreResults : 0),
      warnings: this.#session.warningCount,
      characterSet: this.#session.settings.resultsCharacterSet,
    };
  }

  #ok(sequence: number): Promise<void> | undefined {
    encodeOk(this.#writer.start(sequence), {
      changes: 0,
      lastInsertId: 0,
      info: '',
      status: this.#session.statusFlags,
      warnings: this.#session.warningCount,
    });
    return this.#channel.send(this.#writer.take());
  }

  async #query(payload: Buffer, sequence: number): Promise<void> {
    const source = statementText(payload);
    const split = this.#session.translator.split(source);
    const statements = split instanceof Promise ? await split : split;
    if (statements.length <= 1) {
      const text = statements[0] ?? '';
      const answer = await this.#session.run({ text, textIsBytes: source.textIsBytes }, []);
      if (isStreamed(answer)) return this.#stream(answer, 'text', sequence).then(() => undefined);
      this.#encode(answer, 'text', sequence);
      return this.#send();
    }
    if (!this.#session.parts.multiStatements) {
      throw new ObError('OBS_SQL_SYNTAX', {
        message: 'multiple statements in one query require CLIENT_MULTI_STATEMENTS',
      });
    }
    let next = sequence;
    let wholeEnd = 0;
    for (const [index, text] of statements.entries()) {
      if (index < wholeEnd) continue;
      // Statements that need no worker, such as SET, would otherwise all run in one turn of the event loop.
      if ((index + 1) % statementsPerTurn === 0) await setImmediate();
      if (this.#channel.closed) return;
      const more = index < statements.length - 1;
      try {
        const end = index + wholeTransactionLength(at => statements[at], index);
        const afterWhole =
          end > index && (await this.#whole(statements, index, end, source.textIsBytes, next));
        if (afterWhole !== false) {
          [next, wholeEnd] = [afterWhole, end];
          continue;
        }
        const answer = await this.#session.run({ text, textIsBytes: source.textIsBytes }, []);
        if (isStreamed(answer)) {
          next = await this.#stream(answer, 'text', next, more);
          continue;
        }
        next = this.#encode(answer, 'text', next, more);
      } catch (error) {
        if (error instanceof NumberedError) throw error;
        throw new NumberedError(error, next, statements.slice(index), source.textIsBytes);
      }
      await this.#channel.send(this.#writer.take(), more);
    }
  }

  /**
   * Runs a whole transaction and sends all its responses. Returns the next packet number, or false if nothing
   * has run.
   */
  async #whole(
    texts: readonly string[],
    from: number,
    to: number,
    textIsBytes: boolean,
    sequence: number,
  ): Promise<number | false> {
    const statements = texts.slice(from, to).map(text => ({ text, textIsBytes, parameters: [] }));
    const responses: Buffer[] = [];
    let next = sequence;
    const hasRun = await this.#session.runWhole(statements, this.#resultBytesMax, (answer, index) => {
      next = this.#encode(answer, 'text', next, from + index < texts.length - 1);
      responses.push(this.#writer.take());
    });
    if (!hasRun) return false;
    // A proxy's frame takes its packet number from the writer, which other connections have used since.
    this.#writer.start(next);
    await this.#channel.send(Buffer.concat(responses), to < texts.length);
    return next;
  }

  /** Sends a large result, fetching each batch once the client is ready. Returns the next packet number. */
  async #stream(
    answer: StreamedAnswer,
    protocol: 'text' | 'binary',
    sequence: number,
    moreResults = false,
  ): Promise<number> {
    const { columns, rest } = answer;
    const { characterSet, localTime: _, ...frame } = this.#frame(moreResults);
    const { timeZone } = this.#session.settings;
    const format = { columns, protocol, frame, timeZone, characterSetName: characterSet?.name };
    let next = sequence;
    try {
      for (let isLast = false; !isLast;) {
        const batch = await rest.nextPackets({ ...format, sequence: next });
        ({ isLast, sequence: next } = batch);
        // A proxy's frame takes its packet number from the writer.
        this.#writer.start(next);
        const { buffer, byteOffset, length } = batch.bytes;
        await this.#channel.send(Buffer.from(buffer, byteOffset, length), true);
        if (this.#channel.closed) return next;
      }
    } catch (error) {
      // The client may have part of the result, so a proxy must not run the statement again.
      this.#session.progress = 'unknown';
      throw new NumberedError(error, next, [], false);
    } finally {
      rest.close();
    }
    encodeEnd(this.#writer.start(next), this.#capabilities, this.#frame(moreResults));
    next = this.#writer.sequence;
    await this.#channel.send(this.#writer.take(), moreResults);
    return next;
  }

  #send(): Promise<void> | undefined {
    return this.#channel.send(this.#writer.take());
  }

  /** Into the writer. Returns the number of the next packet. */
  #encode(
    answer: StatementAnswer,
    protocol: 'text' | 'binary',
    sequence: number,
    moreResults = false,
  ): number {
    const frame = this.#frame(moreResults);
    const writer = this.#writer.start(sequence, this.#resultBytesMax);
    if (answer.kind === 'ok') {
      this.#session.parts.state.noteOk();
      encodeOk(writer, {
        changes: answer.changes,
        lastInsertId: answer.lastInsertId,
        info: answer.info,
        status: frame.status,
        warnings: frame.warnings,
      });
    } else encodeResultSet(writer, answer, protocol, frame);
    return writer.sequence;
  }

  async #prepare(payload: Buffer, sequence: number): Promise<void> {
    const source = statementText(payload);
    if ((await this.#session.translator.split(source)).length > 1)
      throw new ObError('OBS_SQL_MULTIPLE_IN_PREPARE');
    const { schemaVersion } = this.#session;
    const plans = await this.#session.translator.translate(source);
    const { plannedFor } = this.#session.translator;
    const columns = await this.#session.describe(plans);
    const statement = this.#prepared.add(
      source,
      await this.#session.translator.countParameters(source),
      keptPlan(plans),
      this.#goesToColumnstore(source),
    );
    Object.assign(statement, { schemaVersion, plannedFor });
    this.#answerPrepare(statement, columns, sequence);
    await this.#channel.send(this.#writer.take());
  }

  #goesToColumnstore({ text }: StatementText): boolean {
    return this.#session.settings.dialect === 'duckdb' && !isAboutSession(text);
  }

  /** Takes over a statement that the session prepared on another server. Errors surface on execution. */
  async define(id: number, types: readonly number[], text: Buffer): Promise<void> {
    const source = textOf(text);
    const { schemaVersion } = this.#session;
    let plans: readonly Plan[] = [];
    try {
      plans = await this.#session.translator.translate(source);
    } catch (error) {
      if (!isSurvivable(error)) throw error;
    }
    const statement = this.#prepared.define(
      id,
      source,
      await this.#session.translator.countParameters(source),
      keptPlan(plans),
    );
    Object.assign(statement, { types, schemaVersion, plannedFor: this.#session.translator.plannedFor });
  }

  #answerPrepare(statement: PreparedStatement, columns: readonly Column[], sequence: number): void {
    const frame = this.#frame();
    const withEof = (this.#capabilities & capability.deprecateEof) === 0;
    const writer = this.#writer.start(sequence);
    writer
      .begin()
      .u8(0)
      .u32(statement.id)
      .u16(columns.length)
      .u16(statement.parameterCount)
      .u8(0)
      .u16(this.#session.warningCount)
      .end();
    if (statement.parameterCount > 0) {
      encodeParameters(writer, statement.parameterCount, frame);
      if (withEof) encodeEnd(writer, this.#capabilities, frame);
    }
    if (columns.length > 0) {
      encodeDeclaredColumns(writer, columns, frame);
      if (withEof) encodeEnd(writer, this.#capabilities, frame);
    }
  }

  async #execute(payload: Buffer, sequence: number): Promise<void> {
    const reader = new ByteReader(payload, 1);
    const statement = this.#prepared.get(reader.u32('statement id'), 'mysqld_stmt_execute');
    const wantsCursor = (reader.u8('cursor flags') & 1) !== 0;
    reader.skip(4, 'iteration count');
    this.#hasOpenedCursor ||= wantsCursor;
    let parameters: readonly Cell[];
    try {
      if (statement.longDataError !== null) throw statement.longDataError;
      if (this.#prepared.isForColumnstore(statement) !== this.#goesToColumnstore(statement.source))
        throw new ObError('OBS_COLUMNSTORE_PREPARED', { dialect: this.#session.settings.dialect });
      const decoded = decodeParameters(reader, statement.parameterCount, statement.types, statement.longData);
      statement.types = decoded.types;
      const from = this.#session.settings.clientCharacterSet;
      const values = withDecimals(
        from === undefined ? decoded.values : convertParameters(decoded.values, decoded.types, from),
        decoded.types,
      );
      const { state } = this.#session.parts;
      if (state.wholeDoubles === null && values.some(Number.isInteger))
        await this.#session.awaitWholeDoubles(statement.source);
      const isWhole = bindsIntegers(state.wholeDoubles, state.settings.dialect, state.owner.clientName);
      parameters = isWhole ? values : withDoubles(values, decoded.types);
    } finally {
      this.#prepared.dropLongData(statement);
    }
    const answer =
      statement.plan === null ||
      statement.schemaVersion !== this.#session.schemaVersion ||
      !this.#session.settings.allowsKeptPlans ||
      !areAccepted(kindsOf(parameters), statement.plan.accepted)
        ? await this.#session.run(statement.source, parameters)
        : await this.#session.runPrepared(statement, statement.plan, parameters);
    if (isStreamed(answer)) {
      await this.#stream(answer, 'binary', sequence);
      return;
    }
    if (wantsCursor && answer.kind === 'rows' && answer.rows.length === 0)
      this.#encodeEmptyCursor(answer, sequence);
    else this.#encode(answer, 'binary', sequence);
    const sent = this.#send();
    if (sent !== undefined) await sent;
  }

  /**
   * A server may answer a request for a cursor with the rows themselves, and this one does. With
   * CLIENT_DEPRECATE_EOF, though, an empty result has a single terminator, which some drivers take for the
   * cursor's status. So that result does get a cursor.
   */
  #encodeEmptyCursor({ columns }: RowsAnswer, sequence: number): void {
    const frame = this.#frame();
    const writer = this.#writer.start(sequence).begin().length(columns.length).end();
    encodeDeclaredColumns(writer, columns, frame);
    encodeEnd(writer, this.#capabilities, { ...frame, status: frame.status | status.cursorExists });
  }

  /** Every cursor is empty. Behind a proxy, another server may have opened it. */
  #fetch(payload: Buffer, sequence: number): Promise<void> | undefined {
    const statement = new ByteReader(payload, 1).u32('statement id');
    if (!this.#hasOpenedCursor && this.#session.owner.purpose === undefined)
      throw new ObError('OBS_SQL_UNKNOWN_PREPARED', { statement, command: 'mysqld_stmt_fetch' });
    const frame = this.#frame();
    encodeEnd(this.#writer.start(sequence), this.#capabilities, {
      ...frame,
      status: frame.status | status.lastRowSent,
    });
    return this.#send();
  }

  #longData(payload: Buffer): void {
    const reader = new ByteReader(payload, 1);
    const id = reader.u32('statement id');
    const position = reader.u16('parameter number');
    this.#prepared.addLongData(id, position, reader.rest());
  }

  #resetStatement(payload: Buffer, sequence: number): Promise<void> | undefined {
    const id = new ByteReader(payload, 1).u32('statement id');
    this.#prepared.dropLongData(this.#prepared.get(id, 'mysqld_stmt_reset'));
    return this.#ok(sequence);
  }

  async #fieldList(payload: Buffer, sequence: number): Promise<void> {
    const table = new ByteReader(payload, 1).nulTerminated('table', true);
    const columns = await this.#session.columnsOf(table);
    const frame = this.#frame();
    const writer = this.#writer.start(sequence);
    encodeDeclaredColumns(writer, columns, frame, { withDefault: true });
    encodeEnd(writer, this.#capabilities, frame);
    await this.#channel.send(writer.take());
  }
}

/** An error in the middle of an answer: its packet continues the numbering. */
export class NumberedError extends Error {
  override readonly name = 'NumberedError';
  readonly sequence: number;
  /** The failed statement and those after it. */
  readonly statements: readonly string[];
  readonly textIsBytes: boolean;

  constructor(cause: unknown, sequence: number, statements: readonly string[], textIsBytes: boolean) {
    super('an error with its packet number', { cause });
    this.sequence = sequence;
    this.statements = statements;
    this.textIsBytes = textIsBytes;
  }
}

type StreamedAnswer = RowsAnswer & { readonly rest: RowStream };

const isStreamed = (answer: StatementAnswer): answer is StreamedAnswer =>
  answer.kind === 'rows' && answer.rest !== undefined;

const keptPlan = ([plan, other]: readonly Plan[]): EnginePlan | null =>
  other === undefined && plan?.kind === 'engine' && plan.stable === true ? plan : null;

const statementText = (payload: Buffer): StatementText => textOf(payload.subarray(1));

/** Bytes that are not UTF-8 are kept as they are, one character each. */
function textOf(bytes: Buffer): StatementText {
  return isUtf8(bytes)
    ? { text: bytes.toString('utf8'), textIsBytes: false }
    : { text: bytes.toString('latin1'), textIsBytes: true };
}
