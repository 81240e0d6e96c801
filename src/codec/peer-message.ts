/**
 * Messages between sites, one per frame. Messages that carry log are binary; the others are JSON with a
 * validated schema. Little-endian; a position is {LSN u64, SCN u64, checksum u32}.
 *
 * Decoding takes untrusted bytes: it returns a problem and never throws. Every list and string is bounded.
 */
import { zstdDecompressSync } from 'node:zlib';
import { z } from 'zod';
import { assert } from '../base/assert.ts';
import {
  controlTextLengthMax,
  groupMembersMax,
  peerControlBytesMax,
  peerCreditBytesMax,
  siteAddressLengthMax,
} from '../base/limits.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import {
  type Lsn,
  logStreamId,
  lsn,
  proposalId,
  type RoleEpoch,
  roleEpoch,
  type Scn,
  scn,
  wallMicros,
} from '../base/scalars.ts';
import {
  peerChunkFrameBytesMax,
  peerErasMax,
  peerHandshakeFrameBytesMax,
  tunnelFrameBytesMax,
  tunnelPartsMax,
} from './limits.ts';
import { readU64, viewOf, writeU64 } from './u64.ts';
import { decodeJsonMessage, type Problem, problem } from './untrusted-input.ts';

const whole = z.int().min(0);
const requestId = z.int().min(1).max(0xffff_ffff);
const name = z.string().min(1).max(128);
/** The `host:port` of each node of a site, separated by `;`. */
const siteAddress = z.string().min(1).max(siteAddressLengthMax);
const base64 = z.base64().max(256);
const position = z.object({
  lsn: whole.transform(lsn),
  scn: whole.transform(scn),
  checksum: whole.max(0xffff_ffff),
});
const eras = z
  .array(z.object({ proposalId: whole.transform(proposalId), startLsn: whole.transform(lsn) }))
  .max(peerErasMax);

const logDescription = z.object({
  stream: whole.transform(logStreamId),
  role: z.enum(['leader', 'follower']),
  proposalId: whole.transform(proposalId),
  accessMode: z.enum(['APPEND', 'RAW_WRITE', 'PREPARE_FLASHBACK', 'FLASHBACK']),
  modeVersion: whole,
  baseLsn: whole.transform(lsn),
  beginLsn: whole.transform(lsn),
  end: position,
  maxLsn: whole.transform(lsn),
  maxScn: whole.transform(scn),
  proposalHistory: eras,
});

export const groupDefinition = z.object({
  name,
  members: z
    .array(z.object({ name, incarnation: name }))
    .max(groupMembersMax)
    .readonly(),
});

/** What a server tells a peer that has logged in. `log` is null while the tenant is not open. */
const description = z.object({
  cluster: name,
  site: name,
  /** The address of this site's peer ports, or null if it has none to advertise. */
  address: siteAddress.nullable(),
  tenant: name,
  incarnation: name,
  role: z.enum(['PRIMARY', 'STANDBY', 'RESTORE']),
  switchoverStatus: z.enum([
    'NORMAL',
    'PREPARE SWITCHING TO STANDBY',
    'SWITCHING TO STANDBY',
    'PREPARE SWITCHING TO PRIMARY',
    'SWITCHING TO PRIMARY',
    'PREPARE FLASHBACK',
    'FLASHBACK',
  ]),
  roleEpoch: whole.transform(roleEpoch),
  pageBytes: whole,
  /** The size of the log's block files. A log that copies its groups uses the same block size. */
  blockBytes: whole,
  wall: whole.transform(wallMicros),
  staleMicros: whole,
  /** The closed SCN of the log's end. */
  closedScn: whole.transform(scn).optional(),
  log: logDescription.nullable(),
  /** The exact end of the log, while this site has sealed it for a switchover. */
  sealed: z
    .object({
      lsn: whole.transform(lsn),
      scn: whole.transform(scn),
      checksum: whole.max(0xffff_ffff),
      epoch: whole.transform(roleEpoch),
      operationId: name,
    })
    .nullable(),
  /** The archive destination of the current or last archiving primary, for display. */
  archive: z.string().max(controlTextLengthMax).nullish(),
  /** The tenant's group, if it has one. */
  group: groupDefinition.optional(),
});
export type PeerDescription = z.output<typeof description>;

const hello = z.object({
  versionMin: whole.max(255),
  versionMax: whole.max(255),
  cluster: name,
  site: name,
  /** The address of the caller's own peer ports, or null. */
  address: siteAddress.nullable(),
  /** The caller's own name for the tenant, which distinguishes two standbys at one site. */
  localTenant: name,
  tenant: name,
  user: name,
  /** The incarnation that the caller expects, or null before it has copied the tenant. */
  incarnation: name.nullable(),
  /** The tenant's highest role epoch known to the caller, or 0 if it knows none. */
  knownEpoch: whole.transform(roleEpoch),
  nonce: base64,
  /** Nothing is waiting for this login, so it does not wake a dormant tenant. */
  mayWait: z.boolean().optional(),
  /** The caller knows that the tenant is at another site. */
  isRemote: z.boolean().optional(),
  /** The `binding` of a TLS connection whose server the caller has not verified. */
  binding: base64.optional(),
});
export type Hello = z.output<typeof hello>;

const challenge = z.object({
  version: whole.max(255),
  /** The caller's nonce followed by the server's. */
  nonce: base64,
  salt: base64,
  iterations: whole,
});
export type Challenge = z.output<typeof challenge>;

const proof = z.object({ nonce: base64, proof: base64 });
const welcome = z.object({ signature: base64 });
const errorMessage = z.object({
  /** The id of the request that this responds to, or 0 for the connection. */
  id: whole.max(0xffff_ffff),
  code: name,
  message: z.string().max(4_096),
  details: z.record(z.string().max(64), z.union([z.string().max(2_048), z.number(), z.boolean(), z.null()])),
});
const describe = z.object({ id: requestId });
/** An id of 0 marks the unsolicited description sent right after the login. */
const described = z.object({ id: whole.max(0xffff_ffff), peer: description });
const control = z.object({ id: requestId, op: name, body: z.unknown() });
const reply = z.object({ id: requestId, body: z.unknown() });
/** The receiver takes compressed chunks. */
const takesZstd = z.boolean().optional();
const subscribe = z.object({
  takesZstd,
  id: requestId,
  from: position,
  proposalHistory: eras,
  creditBytes: whole.max(peerCreditBytesMax),
  /** A chunk need not end a quiet period: the standby applies later link heartbeats to the chunk's end. */
  staysQuiet: z.boolean().optional(),
});
const subscribed = z.object({
  id: requestId,
  end: position,
  staleMicros: whole,
});
/** The last heartbeat before a quiet period, which lasts until the next heartbeat. */
const quiet = z.object({ sourceEnd: position, isRelayed: z.boolean(), peer: description });

const streamId = z.int().min(1).max(0xffff_ffff);
const linkHello = z.object({ key: base64, isShared: z.boolean() });
const quietStatement = z.object({ closedScn: whole.transform(scn), staleMicros: whole });
export type QuietStatement = z.output<typeof quietStatement>;
/** For the quiet subscriptions to primaries, and to standbys; null if there are none. */
const linkHeartbeat = z.object({ direct: quietStatement.nullable(), relayed: quietStatement.nullable() });
export type LinkHeartbeat = z.output<typeof linkHeartbeat>;
const streamClosed = z.object({ stream: streamId });
/** `binding` is that of the link's connection, as in a hello. */
const move = z.object({ link: base64, stream: streamId, binding: base64.optional() });
/** Bytes of the connections in a tunnel. A new number opens a connection, and null closes it. */
const tunnel = z.object({ parts: z.array(z.tuple([streamId, z.string().nullable()])).max(tunnelPartsMax) });
const moved = z.object({ isMoved: z.boolean() });
const empty = z.object({}).transform((): object => ({}));

const snapshot = z.object({ id: requestId, creditBytes: whole.max(peerCreditBytesMax), takesZstd });
const snapshotBegin = z.object({
  id: requestId,
  start: position,
  proposalHistory: eras,
  pageBytes: whole,
  /** The file may grow during the copy. */
  startPages: whole.optional(),
});
const snapshotEnd = z.object({ id: requestId, minimumLsn: whole.transform(lsn), fileBytes: whole });

const jsonMessages = {
  hello: { type: 1, shape: hello, bytesMax: peerHandshakeFrameBytesMax },
  challenge: { type: 2, shape: challenge, bytesMax: peerHandshakeFrameBytesMax },
  proof: { type: 3, shape: proof, bytesMax: peerHandshakeFrameBytesMax },
  error: { type: 4, shape: errorMessage, bytesMax: 65_536 },
  welcome: { type: 5, shape: welcome, bytesMax: peerControlBytesMax },
  'link-hello': { type: 6, shape: linkHello, bytesMax: peerHandshakeFrameBytesMax },
  tunnel: { type: 7, shape: tunnel, bytesMax: tunnelFrameBytesMax },
  describe: { type: 10, shape: describe, bytesMax: peerControlBytesMax },
  described: { type: 11, shape: described, bytesMax: peerControlBytesMax },
  control: { type: 12, shape: control, bytesMax: peerControlBytesMax },
  reply: { type: 13, shape: reply, bytesMax: peerControlBytesMax },
  subscribe: { type: 20, shape: subscribe, bytesMax: peerControlBytesMax },
  subscribed: { type: 21, shape: subscribed, bytesMax: peerControlBytesMax },
  quiet: { type: 25, shape: quiet, bytesMax: peerControlBytesMax },
  snapshot: { type: 30, shape: snapshot, bytesMax: peerControlBytesMax },
  'snapshot-begin': { type: 31, shape: snapshotBegin, bytesMax: peerControlBytesMax },
  'snapshot-end': { type: 33, shape: snapshotEnd, bytesMax: peerControlBytesMax },
  'link-ping': { type: 41, shape: empty, bytesMax: peerHandshakeFrameBytesMax },
  'link-alive': { type: 42, shape: empty, bytesMax: peerHandshakeFrameBytesMax },
  'link-heartbeat': { type: 43, shape: linkHeartbeat, bytesMax: peerHandshakeFrameBytesMax },
  'stream-closed': { type: 44, shape: streamClosed, bytesMax: peerHandshakeFrameBytesMax },
  move: { type: 45, shape: move, bytesMax: peerHandshakeFrameBytesMax },
  moved: { type: 46, shape: moved, bytesMax: peerHandshakeFrameBytesMax },
} as const;

type JsonMessages = {
  [K in keyof typeof jsonMessages]: { readonly kind: K } & Readonly<
    z.output<(typeof jsonMessages)[K]['shape']>
  >;
};

/**
 * Committed groups, with the source's end at the moment of sending. Here, in heartbeats and in `subscribed`,
 * the SCN of that end is its closed SCN. `staleMicros`: for how long the primary may have gone on beyond that
 * end without the source's knowing; 0 from the primary itself. No clock of two sites is compared for it.
 */
interface ChunkMessage {
  readonly kind: 'chunk';
  readonly chunk: LogChunk;
  /** The bytes as a zstd frame, which is sent in their place. */
  readonly zstd?: Uint8Array | undefined;
  readonly sourceEnd: LogPosition;
  readonly staleMicros: number;
}

interface HeartbeatMessage {
  readonly kind: 'heartbeat';
  readonly sourceEnd: LogPosition;
  readonly staleMicros: number;
  readonly epoch: RoleEpoch;
}

/** What the standby has, and how many more bytes it takes. */
interface AckMessage {
  readonly kind: 'ack';
  readonly flushedLsn: Lsn;
  readonly flushedScn: Scn;
  readonly appliedLsn: Lsn;
  readonly appliedScn: Scn;
  readonly creditBytes: number;
}

interface SnapshotPieceMessage {
  readonly kind: 'snapshot-piece';
  /** The byte offset in the database file. */
  readonly position: number;
  readonly zstd?: Uint8Array | undefined;
  readonly bytes: Uint8Array;
}

/** How many more bytes of a snapshot are taken. */
interface CreditMessage {
  readonly kind: 'credit';
  readonly bytes: number;
}

/** A session's message on a link: stream u32, the message's type u8, its payload. */
interface CarriedMessage {
  readonly kind: 'carried';
  readonly stream: number;
  readonly message: PeerMessage;
}

export type PeerMessage =
  | CarriedMessage
  | JsonMessages[keyof JsonMessages]
  | ChunkMessage
  | HeartbeatMessage
  | AckMessage
  | SnapshotPieceMessage
  | CreditMessage;

export type PeerMessageOf<K extends PeerMessage['kind']> = Extract<PeerMessage, { kind: K }>;

const chunkType = 22;
const heartbeatType = 23;
const ackType = 24;
const pieceType = 32;
const creditType = 34;
const zstdChunkType = 36;
const zstdPieceType = 37;
const carriedType = 40;

const positionBytes = 20;
const chunkHeadBytes = positionBytes * 3 + 8;
const heartbeatBytes = positionBytes + 16;
const ackBytes = 36;
const pieceHeadBytes = 8;
const creditBytes = 4;
const carriedHeadBytes = 5;

type JsonRow = { readonly kind: keyof JsonMessages; readonly shape: z.ZodType; readonly bytesMax: number };
const jsonByType = new Map<number, JsonRow>(
  Object.entries(jsonMessages).map(([kind, row]) => [row.type, { kind: kind as keyof JsonMessages, ...row }]),
);

export function peerPayloadBytesMax(type: number): number | undefined {
  switch (type) {
    case carriedType:
      return carriedHeadBytes + peerChunkFrameBytesMax;
    case chunkType:
    case pieceType:
    case zstdChunkType:
    case zstdPieceType:
      return peerChunkFrameBytesMax;
    case heartbeatType:
      return heartbeatBytes;
    case ackType:
      return ackBytes;
    case creditType:
      return creditBytes;
    default:
      return jsonByType.get(type)?.bytesMax;
  }
}

/** Types a server listens to before the caller is known, and a caller before the server is. */
export const isHandshakeType = (type: number): boolean => type >= 1 && type <= 7;

export function encodePeerMessage(message: PeerMessage): { type: number; payload: Uint8Array[] } {
  switch (message.kind) {
    case 'carried': {
      const { type, payload } = encodePeerMessage(message.message);
      const head = Buffer.allocUnsafe(carriedHeadBytes);
      head.writeUInt32LE(message.stream, 0);
      head.writeUInt8(type, 4);
      return { type: carriedType, payload: [head, ...payload] };
    }
    case 'chunk': {
      const head = new Uint8Array(chunkHeadBytes);
      const view = viewOf(head);
      writePosition(view, 0, message.chunk.start);
      writePosition(view, positionBytes, message.chunk.end);
      writePosition(view, positionBytes * 2, message.sourceEnd);
      writeU64(view, positionBytes * 3, message.staleMicros);
      if (message.zstd !== undefined) return { type: zstdChunkType, payload: [head, message.zstd] };
      return { type: chunkType, payload: [head, message.chunk.bytes] };
    }
    case 'heartbeat': {
      const body = new Uint8Array(heartbeatBytes);
      const view = viewOf(body);
      writePosition(view, 0, message.sourceEnd);
      writeU64(view, positionBytes, message.staleMicros);
      writeU64(view, positionBytes + 8, message.epoch);
      return { type: heartbeatType, payload: [body] };
    }
    case 'ack': {
      const body = new Uint8Array(ackBytes);
      const view = viewOf(body);
      writeU64(view, 0, message.flushedLsn);
      writeU64(view, 8, message.flushedScn);
      writeU64(view, 16, message.appliedLsn);
      writeU64(view, 24, message.appliedScn);
      view.setUint32(32, message.creditBytes, true);
      return { type: ackType, payload: [body] };
    }
    case 'snapshot-piece': {
      const head = new Uint8Array(pieceHeadBytes);
      writeU64(viewOf(head), 0, message.position);
      if (message.zstd !== undefined) return { type: zstdPieceType, payload: [head, message.zstd] };
      return { type: pieceType, payload: [head, message.bytes] };
    }
    case 'credit': {
      const body = new Uint8Array(creditBytes);
      viewOf(body).setUint32(0, message.bytes, true);
      return { type: creditType, payload: [body] };
    }
    default: {
      const { kind, ...body } = message;
      const payload = Buffer.from(JSON.stringify(body));
      const row = jsonMessages[kind];
      assert(payload.length <= row.bytesMax, `a ${kind} message fits its frame`);
      return { type: row.type, payload: [payload] };
    }
  }
}

/** Decodes a frame's payload. Chunk and piece bytes are views of it, or expand to at most `bytesMax`. */
export function decodePeerMessage(
  type: number,
  payload: Uint8Array,
  bytesMax = Number.POSITIVE_INFINITY,
): PeerMessage | Problem {
  switch (type) {
    case carriedType:
      return decodeCarried(payload, bytesMax);
    case chunkType:
      return decodeChunk(payload);
    case zstdChunkType:
      return decodeZstd(chunkType, chunkHeadBytes, payload, bytesMax);
    case zstdPieceType:
      return decodeZstd(pieceType, pieceHeadBytes, payload, bytesMax);
    case heartbeatType:
      return decodeHeartbeat(payload);
    case ackType:
      return decodeAck(payload);
    case pieceType: {
      if (payload.length < pieceHeadBytes) return problem('a snapshot chunk without a header');
      const position = readU64(viewOf(payload), 0);
      if (position < 0) return problem('a number over 2^53');
      return { kind: 'snapshot-piece', position, bytes: payload.subarray(pieceHeadBytes) };
    }
    case creditType:
      if (payload.length !== creditBytes) return problem('a credit of the wrong length');
      return { kind: 'credit', bytes: viewOf(payload).getUint32(0, true) };
    default:
      return decodeJson(type, payload);
  }
}

function decodeCarried(payload: Uint8Array, bytesMax: number): CarriedMessage | Problem {
  if (payload.length < carriedHeadBytes) return problem('a link message without a header');
  const view = viewOf(payload);
  const [stream, type] = [view.getUint32(0, true), view.getUint8(4)];
  if (stream === 0 || type === carriedType) return problem('a link message with an invalid header');
  const message = decodePeerMessage(type, payload.subarray(carriedHeadBytes), bytesMax);
  return message.kind === 'problem' ? message : { kind: 'carried', stream, message };
}

function decodeZstd(
  type: number,
  headBytes: number,
  payload: Uint8Array,
  bytesMax: number,
): PeerMessage | Problem {
  let bytes: Buffer;
  try {
    bytes = zstdDecompressSync(payload.subarray(headBytes), {
      maxOutputLength: Math.min(bytesMax, peerChunkFrameBytesMax),
    });
  } catch {
    return problem('a compressed chunk that is malformed or too large');
  }
  return decodePeerMessage(type, Buffer.concat([payload.subarray(0, headBytes), bytes]));
}

function decodeChunk(payload: Uint8Array): ChunkMessage | Problem {
  if (payload.length < chunkHeadBytes) return problem('a chunk without a header');
  const view = viewOf(payload);
  const start = readPosition(view, 0);
  const end = readPosition(view, positionBytes);
  const sourceEnd = readPosition(view, positionBytes * 2);
  const staleMicros = readU64(view, positionBytes * 3);
  if (start === undefined || end === undefined || sourceEnd === undefined || staleMicros < 0) {
    return problem('a number over 2^53');
  }
  const bytes = payload.subarray(chunkHeadBytes);
  if (end.lsn - start.lsn !== bytes.length)
    return problem('a chunk whose length does not match its LSN range');
  if (end.lsn > sourceEnd.lsn) return problem('a chunk beyond the end of its source');
  return { kind: 'chunk', chunk: { start, end, bytes }, sourceEnd, staleMicros };
}

function decodeHeartbeat(payload: Uint8Array): HeartbeatMessage | Problem {
  if (payload.length !== heartbeatBytes) return problem('a heartbeat of the wrong length');
  const view = viewOf(payload);
  const sourceEnd = readPosition(view, 0);
  const staleMicros = readU64(view, positionBytes);
  const epoch = readU64(view, positionBytes + 8);
  if (sourceEnd === undefined || staleMicros < 0 || epoch < 0) return problem('a number over 2^53');
  return { kind: 'heartbeat', sourceEnd, staleMicros, epoch: roleEpoch(epoch) };
}

function decodeAck(payload: Uint8Array): AckMessage | Problem {
  if (payload.length !== ackBytes) return problem('an ack of the wrong length');
  const view = viewOf(payload);
  const flushedLsn = readU64(view, 0);
  const flushedScn = readU64(view, 8);
  const appliedLsn = readU64(view, 16);
  const appliedScn = readU64(view, 24);
  if (Math.min(flushedLsn, flushedScn, appliedLsn, appliedScn) < 0) return problem('a number over 2^53');
  return {
    kind: 'ack',
    flushedLsn: lsn(flushedLsn),
    flushedScn: scn(flushedScn),
    appliedLsn: lsn(appliedLsn),
    appliedScn: scn(appliedScn),
    creditBytes: view.getUint32(32, true),
  };
}

function decodeJson(type: number, payload: Uint8Array): PeerMessage | Problem {
  const row = jsonByType.get(type);
  if (row === undefined) return problem(`unknown message type ${type}`);
  if (payload.length > row.bytesMax) return problem(`an oversized ${row.kind} message`);
  return decodeJsonMessage<PeerMessage>(row, payload, `${row.kind} message`);
}

function writePosition(target: DataView, offset: number, value: LogPosition): void {
  writeU64(target, offset, value.lsn);
  writeU64(target, offset + 8, value.scn);
  target.setUint32(offset + 16, value.checksum, true);
}

/** The position at `offset`, or undefined when a number is over 2^53. */
function readPosition(source: DataView, offset: number): LogPosition | undefined {
  const at = readU64(source, offset);
  const time = readU64(source, offset + 8);
  if (at < 0 || time < 0) return undefined;
  return { lsn: lsn(at), scn: scn(time), checksum: source.getUint32(offset + 16, true) };
}
