/**
 * The server's end of a proxy's connection: wraps responses in frames (`mysql/proxy-frames.ts`), reports the
 * session's state when it changes, and restores the state of a session that arrives from another server.
 *
 * It also takes the proxy's request ids, and resolves them (`identified-command.ts`).
 *
 * Must never refuse a statement that may have had an effect: the proxy sends a refused statement again.
 */
import { parseAddress } from '../base/address.ts';
import { must } from '../base/assert.ts';
import type { ErrorCode } from '../base/catalogue.ts';
import { isObError, ObError } from '../base/errors.ts';
import { encodeError } from '../mysql/answers.ts';
import { ByteReader } from '../mysql/byte-reader.ts';
import type { PacketChannel } from '../mysql/packet-channel.ts';
import type { Packet } from '../mysql/packet-reader.ts';
import type { PacketWriter } from '../mysql/packet-writer.ts';
import {
  countersBytes,
  encodeFrame,
  frameFlag,
  noBytes,
  proxyCommand,
  type Refusal,
  wholeBodyBytesMax,
} from '../mysql/proxy-frames.ts';
import type { ProxyClaim, SessionPurpose } from '../mysql/proxy-login.ts';
import { command, packetPartBytes, status } from '../mysql/wire-constants.ts';
import type { OutcomeId, StatementResult } from '../tenant/engine.ts';
import { resolveOutcome } from '../tenant/stored-outcomes.ts';
import type { ConnectionCommands, NumberedError, ResponseChannel } from './connection-commands.ts';
import { entryScnOf, type TenantAccess } from './directory.ts';
import {
  type CommandRunner,
  IdentifiedCommand,
  plainRunner,
  RecalledCommand,
  responseLost,
} from './identified-command.ts';
import { writeInternally } from './internal-session.ts';
import type { Session } from './session.ts';
import {
  noteChanges,
  restoreCounters,
  restoreSnapshot,
  saveCounters,
  saveSnapshot,
} from './session-items.ts';
import { decodeSnapshot, encodeSnapshot } from './session-snapshot.ts';

/** A statement that fails with one of these had no effect, and may succeed on the tenant's next leader. */
const leaderChanges: ReadonlySet<ErrorCode> = new Set([
  'OBS_TENANT_NOT_LEADER',
  'OBS_TENANT_WRITES_REFUSED',
  'OBS_TENANT_DATA_OUTDATED',
  'OBS_TENANT_NOT_OPEN',
  'OBS_TENANT_SESSION_CLOSED',
  'OBS_TENANT_TRANSACTION_ENDED',
  'OBS_TENANT_UNDONE',
  'OBS_LOG_NOT_LEADER',
  'OBS_LOG_LEASE_LOST',
  'OBS_LOG_TRANSFERRING',
  'OBS_SERVER_TENANT_CLOSED',
  'OBS_SERVER_OVERLOADED',
] as const);

/** A read that fails with one of these must not run again at the leader. */
const finalAtReplica: ReadonlySet<ErrorCode> = new Set([
  'OBS_SQL_INTERRUPTED',
  'OBS_SQL_TIMEOUT',
  'OBS_SQL_ENGINE_ENDED',
] as const);

/** After one of these, the tenant's next leader knows whether the statement has committed. */
const lostLeadership: ReadonlySet<ErrorCode> = new Set([
  'OBS_TENANT_OUTCOME_UNKNOWN',
  'OBS_LOG_OUTCOME_UNKNOWN',
  'OBS_FAILOVER_LEASE_LOST',
] as const);

/** Whether a proxy may hide this error of a statement in a transaction, by replaying it at another server. */
export const mayMoveSession = ({ code }: ObError): boolean =>
  leaderChanges.has(code) || lostLeadership.has(code) || code === 'OBS_TENANT_READ_ONLY';

const outcomeIdOf = (reader: ByteReader): OutcomeId => ({
  slot: reader.double('slot'),
  sequence: reader.double('sequence number'),
});

export function leaderOf({ code, details }: ObError): string | null {
  const leader = String(details['leader']);
  return code === 'OBS_TENANT_NOT_LEADER' && parseAddress(leader) !== undefined ? leader : null;
}

/** The tenant as a proxied session sees it. A standby may be stale, so it must not answer for the primary. */
export function proxiedAccess(tenant: TenantAccess, purpose: SessionPurpose): TenantAccess {
  if (purpose === 'site') return tenant;
  const mustBePrimary = (): void => {
    if (!tenant.status().primary) throw new ObError('OBS_TENANT_READ_ONLY', { tenant: tenant.name });
  };
  const admit = (): Promise<void> | undefined =>
    purpose === 'replica' ? undefined : tenant.admit()?.then(mustBePrimary);
  return Object.create(tenant, { admit: { value: admit } }) as TenantAccess;
}

export class ProxyConnection implements ResponseChannel {
  readonly #channel: PacketChannel;
  readonly #writer: PacketWriter;
  readonly #claim: ProxyClaim;
  #served: { readonly session: Session; readonly commands: ConnectionCommands } | undefined;
  readonly #counters = Buffer.alloc(countersBytes);
  readonly #reportedVersions: (number | boolean)[] = [];
  /** The value last reported to the proxy. */
  #wasBound = false;
  /** A read must see this SCN. */
  #scnMin = 0;
  readonly #hasContinuity: boolean;
  #nextRunner: CommandRunner = plainRunner;
  /** The results of the request that was last resolved, if it has committed. */
  #resolved: readonly StatementResult[] = [];

  constructor(channel: PacketChannel, writer: PacketWriter, claim: ProxyClaim, hasContinuity: boolean) {
    this.#hasContinuity = hasContinuity;
    this.#channel = channel;
    this.#writer = writer;
    this.#claim = claim;
  }

  get closed(): boolean {
    return this.#channel.closed;
  }

  attach(session: Session, commands: ConnectionCommands): void {
    this.#served = { session, commands };
  }

  serve(packet: Packet): Promise<void> {
    const { session, commands } = must(this.#served, 'a session');
    const code = packet.payload[0];
    session.parts.state.runner = this.#nextRunner;
    this.#nextRunner = plainRunner;
    if (code === proxyCommand.restore || code === proxyCommand.define) return this.#takeOver(packet.payload);
    if (code === proxyCommand.identify || code === proxyCommand.recall) return this.#takeOver(packet.payload);
    session.progress = 'none';
    if (code === proxyCommand.resolve) return this.#resolve(outcomeIdOf(new ByteReader(packet.payload, 1)));
    if (this.#wasBound || code === command.statementClose || code === command.statementSendLongData)
      return commands.serve(packet);
    const { tenant } = session.owner;
    if (this.#claim.purpose === 'replica' && tenant.engine.state().readableScn < this.#scnMin)
      return (
        this.#refuse({ why: 'the replica is behind', leader: null }, false, noBytes) ?? Promise.resolve()
      );
    // Also for what the engine never sees: a former leader would answer from an old schema.
    return tenant.admit()?.then(() => commands.serve(packet)) ?? commands.serve(packet);
  }

  send(body: Buffer, more = false): Promise<void> | undefined {
    const runner = this.#served?.session.parts.state.runner;
    if (runner instanceof RecalledCommand && !runner.isComplete) return this.fail(responseLost(), 1);
    return this.#respond(more ? frameFlag.more : 0, body);
  }

  /** A login or a command failed. `multiple`: where in a query of several statements. */
  fail(error: unknown, sequence: number, multiple?: NumberedError): Promise<void> | undefined {
    const progress = this.#served?.session.progress ?? 'none';
    if (isObError(error) && this.#hasContinuity && multiple === undefined && progress !== 'unknown') {
      if (lostLeadership.has(error.code)) {
        // The proxy handles this as it does the loss of the whole server.
        this.#channel.end();
        return undefined;
      }
      const { last } = error.details;
      if (error.code === 'OBS_REQUEST_DECIDED' && typeof last === 'number')
        return this.#refuse(
          { why: error.message, leader: null, lastSequence: last },
          this.#wasBound,
          noBytes,
        );
    }
    if (!isObError(error) || progress === 'unknown' || !this.#belongsElsewhere(error)) {
      if (this.#served === undefined) encodeError(this.#writer.start(sequence), error);
      else this.#served.commands.encodeError(sequence, error);
      if (this.#served?.session.mustClose !== true)
        return this.#respond(frameFlag.failed, this.#writer.take());
      void this.#write(frameFlag.ended, noBytes, this.#writer.take());
      this.#channel.end();
      return undefined;
    }
    const statements = [...(multiple?.statements ?? [])];
    if (progress === 'owes-read-only') statements[0] = 'START TRANSACTION READ ONLY';
    if (progress === 'owes-read-write') statements[0] = 'START TRANSACTION READ WRITE';
    let rest = noBytes;
    if (statements.length > 0) {
      const text = Buffer.from(statements.join('\n;'), multiple?.textIsBytes === true ? 'latin1' : 'utf8');
      // Numbered so that its response continues the one that the client is reading.
      const first = sequence - 1 - Math.floor((text.length + 1) / packetPartBytes);
      rest = this.#writer.start(first).begin().u8(command.query).bytes(text).end().take();
    }
    return this.#refuse(
      { why: error.message, leader: leaderOf(error) },
      this.#wasBound && progress === 'none',
      rest,
    );
  }

  /** Closes the connection. KILL and the idle limit end the session; otherwise it is idle and may move. */
  end(error: ObError): void {
    if (error.code === 'OBS_SQL_INTERRUPTED' || error.code === 'OBS_SQL_IDLE_TIMEOUT') {
      encodeError(this.#writer.start(0), error);
      void this.#write(frameFlag.ended, noBytes, this.#writer.take());
    } else void this.#refuse({ why: error.message, leader: null }, this.#wasBound, noBytes);
    this.#channel.end();
  }

  #belongsElsewhere({ code }: ObError): boolean {
    const { purpose } = this.#claim;
    // The leader has the last word on a read that fails on a replica, whose schema or users may be old.
    if (purpose === 'replica') return !finalAtReplica.has(code);
    return leaderChanges.has(code) || (code === 'OBS_TENANT_READ_ONLY' && purpose === 'primary');
  }

  /** These commands have no response. If one fails, the command behind it must not run. */
  async #takeOver(payload: Buffer): Promise<void> {
    const reader = new ByteReader(payload, 1);
    try {
      if (payload[0] === proxyCommand.identify) this.#nextRunner = new IdentifiedCommand(outcomeIdOf(reader));
      else if (payload[0] === proxyCommand.recall) this.#recall();
      else await (payload[0] === proxyCommand.restore ? this.#restore(reader) : this.#define(reader));
    } catch (error) {
      if (isObError(error)) this.end(error);
      else this.#channel.destroy();
      throw error;
    }
  }

  async #restore(reader: ByteReader): Promise<void> {
    const { parts } = must(this.#served, 'a session').session;
    this.#scnMin = reader.double('SCN');
    restoreCounters(parts, reader);
    if (reader.remaining > 0) await restoreSnapshot(parts, decodeSnapshot(reader.rest()));
    noteChanges(parts, this.#reportedVersions);
  }

  #define(reader: ByteReader): Promise<void> {
    const id = reader.u32('statement id');
    const types = Array.from({ length: reader.u16('type count') }, () => reader.u16('parameter type'));
    return must(this.#served, 'a session').commands.define(id, types, reader.rest());
  }

  async #resolve(id: OutcomeId): Promise<void> {
    const { parts, owner } = must(this.#served, 'a session').session;
    await owner.tenant.admit();
    parts.transaction().mustHaveLease();
    const nowMs = Math.floor(parts.state.wall / 1_000);
    const found = await writeInternally(owner.tenant.engine, session => resolveOutcome(session, id, nowMs));
    this.#resolved = found.outcome === 'committed' ? found.results : [];
    await this.send(Buffer.from(found.outcome));
  }

  #recall(): void {
    // Only a COMMIT stores no result. It needs a transaction to end.
    if (this.#resolved.length === 0) must(this.#served, 'a session').session.parts.transaction().resume();
    this.#nextRunner = new RecalledCommand(this.#resolved);
    this.#resolved = [];
  }

  #refuse(refusal: Refusal, isLost: boolean, rest: Buffer): Promise<void> | undefined {
    const flags = frameFlag.refused | (isLost ? frameFlag.bound : 0);
    return this.#write(flags, Buffer.from(JSON.stringify(refusal)), rest);
  }

  #respond(kind: number, body: Buffer): Promise<void> | undefined {
    if (this.#served === undefined) return this.#write(kind, noBytes, body);
    const { session } = this.#served;
    const { parts } = session;
    saveCounters(parts, this.#counters);
    const note = noteChanges(parts, this.#reportedVersions) ? encodeSnapshot(saveSnapshot(parts)) : noBytes;
    this.#wasBound = session.isBound;
    session.progress = 'none';
    const flags =
      kind |
      (this.#wasBound ? frameFlag.bound : 0) |
      (session.inTransaction ? frameFlag.inTransaction : 0) |
      ((session.statusFlags & status.autocommit) === 0 ? 0 : frameFlag.autocommit) |
      (session.weakReads ? frameFlag.weakReads : 0);
    const wantsScn = this.#claim.purpose !== 'probe' && this.#claim.wantsScn;
    return this.#write(flags, note, body, wantsScn ? entryScnOf(session.owner.tenant) : 0);
  }

  #write(flags: number, note: Buffer, body: Buffer, scn = 0): Promise<void> | undefined {
    const nextSequence = this.#writer.sequence;
    const head = encodeFrame({
      flags,
      nextSequence,
      scn,
      counters: this.#counters,
      note,
      bodyBytes: body.length,
    });
    if (body.length <= wholeBodyBytesMax) return this.#channel.send(Buffer.concat([head, body]));
    void this.#channel.send(head);
    return this.#channel.send(body);
  }
}
