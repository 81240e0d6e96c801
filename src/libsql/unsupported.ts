/**
 * Refuses the transports of libSQL that this port lacks, each in the form that its client shows to a person.
 * Those clients report only the status of an ordinary HTTP error.
 */
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { ObError } from '../base/errors.ts';
import { libsqlErrorOf } from '../mysql/libsql-command.ts';
import { refusedSocketMs } from './limits.ts';

/** From RFC 6455. */
const handshakeSuffix = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
const [textFrame, closeFrame, twoByteLength, policyViolation] = [0x81, 0x88, 126, 1008];

export const isWebSocket = ({ headers }: IncomingMessage): boolean =>
  headers.upgrade?.toLowerCase() === 'websocket' && headers['sec-websocket-key'] !== undefined;

function frame(kind: number, payload: Buffer): Buffer {
  const { length } = payload;
  const head = length < twoByteLength ? [length] : [twoByteLength, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([kind, ...head]), payload]);
}

/** Completes the handshake, fails the client's greeting, and closes. Nothing that it sends is looked at. */
export function refuseWebSocket({ headers }: IncomingMessage, socket: Duplex): void {
  const protocol = /\bhrana[123](?![\w-])/.exec(headers['sec-websocket-protocol'] ?? '')?.[0];
  const head = [
    'HTTP/1.1 101 Switching Protocols',
    'Upgrade: websocket',
    'Connection: Upgrade',
    `Sec-WebSocket-Accept: ${hash('sha1', `${headers['sec-websocket-key']}${handshakeSuffix}`, 'base64')}`,
    ...(protocol === undefined ? [] : [`Sec-WebSocket-Protocol: ${protocol}`]),
  ];
  const error = libsqlErrorOf(new ObError('OBS_LIBSQL_WEBSOCKET'));
  const timer = setTimeout(() => socket.destroy(), refusedSocketMs).unref();
  // A client that has left needs no refusal.
  socket.on('error', () => socket.destroy()).once('close', () => clearTimeout(timer));
  socket.resume().write(`${head.join('\r\n')}\r\n\r\n`);
  socket.write(frame(textFrame, Buffer.from(JSON.stringify({ type: 'hello_error', error }))));
  socket.end(frame(closeFrame, Buffer.from([policyViolation >> 8, policyViolation & 0xff])));
}

/**
 * An embedded replica first asks for `/info`. If that fails, it falls back to gRPC, where it reports every
 * error as a timeout. So the probe succeeds, and the next request is refused, whose body the client shows.
 */
export const isReplicaProbe = ({ url = '' }: IncomingMessage): boolean => /^(\/[^/]+)?\/info$/.test(url);
export const replicaProbeAnswer = '{"current_generation":1}';

export const isOfReplica = ({ url = '' }: IncomingMessage): boolean =>
  /^(\/[^/]+)?\/(wal_log\.|proxy\.Proxy\/|(sync|export)\/\d)/.test(url);
