/**
 * The wire format of messages between replicas: one byte for the kind, then the fields in the order of that
 * kind's row below, little-endian. A config record is length-prefixed JSON. Log comes last, as whole groups.
 *
 * Decoding takes untrusted bytes: it returns a problem and never throws, reads nothing out of bounds, and
 * verifies log against the position it claims to follow. The decoded groups are views of the input.
 */
import { assert } from '../base/assert.ts';
import { leaseMsMax } from '../base/limits.ts';
import type { ConfigVersion, LogPosition } from '../base/log-access.ts';
import { lsn, monoMs, proposalId, scn } from '../base/scalars.ts';
import { decodeGroups, isProblem } from './clog.ts';
import { type ConfigRecord, Malformed, need, reviveRecord } from './config-record.ts';
import type { ClosedGroup } from './group-builder.ts';
import { palfMessageBytesMax, palfRecordBytesMax } from './limits.ts';
import type { PalfMessage, PalfMessageProblem, Standing } from './palf-message.ts';
import { readU64, viewOf, writeU64 } from './u64.ts';

/** How one type of field is written and read; `bytes` is its fixed size. */
interface FieldType<T> {
  readonly bytes: number;
  write(view: DataView, at: number, value: T): void;
  read(view: DataView, at: number): T;
}

const whole = (view: DataView, at: number): number => {
  const value = readU64(view, at);
  need(value >= 0, 'a number exceeds 2^53');
  return value;
};

const u64 = <T extends number>(make: (value: number) => T): FieldType<T> => ({
  bytes: 8,
  write: (view, at, value) => writeU64(view, at, value),
  read: (view, at) => make(whole(view, at)),
});

const u32: FieldType<number> = {
  bytes: 4,
  write: (view, at, value) => view.setUint32(at, value, true),
  read: (view, at) => view.getUint32(at, true),
};

const flag: FieldType<boolean> = {
  bytes: 1,
  write: (view, at, value) => view.setUint8(at, value ? 1 : 0),
  read: (view, at) => {
    need(view.getUint8(at) <= 1, 'a flag is not 0 or 1');
    return view.getUint8(at) === 1;
  },
};

const time: FieldType<ReturnType<typeof monoMs>> = {
  bytes: 8,
  write: (view, at, value) => view.setFloat64(at, value, true),
  read: (view, at) => {
    const value = view.getFloat64(at, true);
    need(Number.isFinite(value) && value >= 0, 'a time is negative or not finite');
    return monoMs(value);
  },
};

/** A lease binds the replica that grants it, so no sender may request more than the configurable maximum. */
const lease: FieldType<number> = {
  bytes: 4,
  write: (view, at, value) => view.setUint32(at, value, true),
  read: (view, at) => {
    const value = view.getUint32(at, true);
    need(value >= 1 && value <= leaseMsMax, 'a lease is out of range');
    return value;
  },
};

const position: FieldType<LogPosition> = {
  bytes: 20,
  write: (view, at, value) => {
    writeU64(view, at, value.lsn);
    writeU64(view, at + 8, value.scn);
    view.setUint32(at + 16, value.checksum, true);
  },
  read: (view, at) => ({
    lsn: lsn(whole(view, at)),
    scn: scn(whole(view, at + 8)),
    checksum: view.getUint32(at + 16, true),
  }),
};

const version: FieldType<ConfigVersion> = {
  bytes: 16,
  write: (view, at, value) => {
    writeU64(view, at, value.proposalId);
    writeU64(view, at + 8, value.sequence);
  },
  read: (view, at) => ({ proposalId: proposalId(whole(view, at)), sequence: whole(view, at + 8) }),
};

const standing: FieldType<Standing> = {
  bytes: 36,
  write: (view, at, value) => {
    version.write(view, at, value.version);
    writeU64(view, at + 16, value.accepted);
    writeU64(view, at + 24, value.end);
    view.setUint32(at + 32, value.priority, true);
  },
  read: (view, at) => ({
    version: version.read(view, at),
    accepted: proposalId(whole(view, at + 16)),
    end: lsn(whole(view, at + 24)),
    priority: view.getUint32(at + 32, true),
  }),
};

const unfetchedReasons = ['mismatch', 'gone', 'failed'] as const;
const why: FieldType<(typeof unfetchedReasons)[number]> = {
  bytes: 1,
  write: (view, at, value) => view.setUint8(at, unfetchedReasons.indexOf(value)),
  read: (view, at) => {
    const reason = unfetchedReasons[view.getUint8(at)];
    need(reason !== undefined, 'unknown reason');
    return reason;
  },
};

const proposal = u64(proposalId);
const place = u64(lsn);
/** An id may be any non-negative safe integer. */
const id = u64(value => value);
const health = { mendings: u32, impaired: flag, checkpoint: place };

/** The fields of each kind, in wire order. Any log or config record follows them. */
const layouts = {
  canvass: { proposal, round: u32, standing, insist: flag },
  support: { proposal, round: u32 },
  oppose: { proposal, round: u32, hard: flag, version, isMember: flag },
  prepare: { proposal, sentAt: time, leaseMs: lease, version, released: proposal },
  promise: {
    proposal,
    sentAt: time,
    accepted: proposal,
    end: position,
    committed: position,
    cutApplied: version,
    ...health,
  },
  reject: { proposal, promised: proposal },
  renew: { proposal, sentAt: time, leaseMs: lease, committed: place },
  renewed: { proposal, sentAt: time, priority: u32, healthy: flag, ...health },
  'hand-over': { proposal },
  resign: { proposal },
  push: { proposal, prev: position, committed: place },
  ack: { proposal, flushed: place, received: place, ...health },
  mismatch: { proposal, end: position, committed: position, ...health },
  commit: { proposal, committed: place },
  rebuild: { proposal, base: position },
  mend: { proposal, mendings: u32, end: place },
  fetch: { proposal, id, from: position },
  fetched: { proposal, id, prev: position },
  unfetched: { proposal, id, why, base: position },
  config: { proposal, start: position, barrier: place, after: version },
  'config-ack': { proposal, version, ...health },
  parted: { proposal, at: position, base: position },
  record: { proposal, start: position, barrier: place, since: version },
} as const satisfies Record<PalfMessage['kind'], Record<string, unknown>>;

type Fields = readonly (readonly [string, FieldType<unknown>])[];

const kinds = Object.keys(layouts) as PalfMessage['kind'][];
const codes = new Map(kinds.map((kind, index) => [kind, index + 1]));
const fieldsOf = kinds.map((kind): Fields => Object.entries(layouts[kind]) as unknown as Fields);
const headBytesOf = fieldsOf.map(fields => fields.reduce((sum, [, type]) => sum + type.bytes, 1));

/** Headers share this buffer, because a view of a new small array would force an off-heap allocation. */
const headScratch = new Uint8Array(Math.max(...headBytesOf));
const headView = viewOf(headScratch);

export function encodePalfMessage(message: PalfMessage): Uint8Array[] {
  const code = codes.get(message.kind) ?? 0;
  const fields = fieldsOf[code - 1] ?? [];
  headView.setUint8(0, code);
  let at = 1;
  for (const [name, type] of fields) {
    type.write(headView, at, (message as unknown as Record<string, unknown>)[name]);
    at += type.bytes;
  }
  const head = headScratch.slice(0, at);
  switch (message.kind) {
    case 'push':
    case 'fetched':
      return [head, ...message.groups.map(group => group.bytes)];
    case 'config':
    case 'record': {
      const record = Buffer.from(JSON.stringify(message.record), 'utf8');
      assert(record.length <= palfRecordBytesMax, 'a config record keeps to its size limit');
      return [head, record];
    }
    default:
      return [head];
  }
}

export function decodePalfMessage(bytes: Uint8Array): PalfMessage | PalfMessageProblem {
  if (bytes.length > palfMessageBytesMax) return problem('an oversized message');
  const code = bytes[0] ?? 0;
  const kind = kinds[code - 1];
  const fields = fieldsOf[code - 1];
  const headBytes = headBytesOf[code - 1];
  if (kind === undefined || fields === undefined || headBytes === undefined)
    return problem(`unknown message kind ${code}`);
  if (bytes.length < headBytes) return problem(`a ${kind} message is truncated`);
  try {
    const view = viewOf(bytes);
    const message: Record<string, unknown> = { kind };
    let at = 1;
    for (const [name, type] of fields) {
      message[name] = type.read(view, at);
      at += type.bytes;
    }
    if (kind === 'push' || kind === 'fetched')
      message['groups'] = readGroups(bytes.subarray(headBytes), message['prev'] as LogPosition);
    else if (kind === 'config' || kind === 'record')
      message['record'] = readRecord(bytes.subarray(headBytes));
    else need(bytes.length === headBytes, 'trailing bytes');
    return message as unknown as PalfMessage;
  } catch (error) {
    if (error instanceof Malformed || error instanceof SyntaxError)
      return problem(`a ${kind} message is malformed: ${error.message}`);
    throw error;
  }
}

function readGroups(bytes: Uint8Array, prev: LogPosition): readonly ClosedGroup[] {
  need(Number.isSafeInteger(prev.lsn + bytes.length), 'an LSN exceeds 2^53');
  const groups = decodeGroups(bytes, prev);
  if (isProblem(groups)) throw new Malformed(groups.what);
  return groups.map(group => ({
    start: group.start,
    end: group.end,
    proposalId: group.header.proposalId,
    bytes: group.bytes,
  }));
}

function readRecord(bytes: Uint8Array): ConfigRecord {
  need(bytes.length <= palfRecordBytesMax, 'a config record exceeds the size limit');
  return reviveRecord(JSON.parse(utf8.decode(bytes)));
}

const utf8 = new TextDecoder('utf-8');

const problem = (what: string): PalfMessageProblem => ({ kind: 'problem', what });
