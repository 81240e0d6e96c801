/**
 * Requests in both directions over one channel. Every request ends with a response, a timeout or the loss of
 * the connection. In the last two cases it may have been executed (OBS_NODE_TIMEOUT, OBS_NODE_LOST).
 */
import { assert } from '../base/assert.ts';
import { isFatal, ObError } from '../base/errors.ts';
import { nodeJsonBytesMax } from '../base/limits.ts';
import type { NodeId } from '../base/scalars.ts';
import { isOpName, type NodeBatch, type NodeMessage, type NodeMessageOf } from '../codec/node-message.ts';
import { PendingRequests } from '../platform/pending-requests.ts';
import { nodeRequestMsDefault, nodeRequestsMax } from './limits.ts';
import type { NodeChannel } from './node-channel.ts';
import type { NodePeer, NodePorts } from './node-ports.ts';
import { errorHere, errorOfNode, remoteError } from './remote-error.ts';

export interface RequestOptions {
  /** The time limit for the whole request. Progress reports do not extend it. */
  readonly timeoutMs?: number;
  readonly onProgress?: (body: unknown) => void;
}

/** The node that sent a request. */
export interface RequestOrigin {
  readonly nodeId: NodeId;
  /** Its cluster address, as host:port. */
  readonly address: string;
}

/** The handler must validate the body, which is JSON of up to 1 MiB. A thrown error becomes the response. */
export type RequestHandler = (
  body: unknown,
  from: RequestOrigin,
  progress: (body: unknown) => void,
) => Promise<unknown>;

/** Progress reports are dropped while this many bytes are queued for the other node. */
const progressBacklogBytes = 1_048_576;

/**
 * Maps request names to handlers. Callers do not retry after OBS_NODE_BAD_REQUEST, so a handler that is
 * missing only because this server is starting or stopping gives OBS_NODE_CLOSED, which every release retries
 * elsewhere.
 */
export class HandlerTable<Handler> {
  /** A removed handler leaves null. */
  readonly #handlers = new Map<string, Handler | null>();
  readonly #server: { readonly self: NodeId; readonly isStarting?: () => boolean };

  constructor(server: { readonly self: NodeId; readonly isStarting?: () => boolean }) {
    this.#server = server;
  }

  /** Returns the function that removes the handler. */
  add(op: string, handler: Handler): () => void {
    assert(isOpName(op) && !this.#handlers.get(op), `'${op}' is a free name of a request`);
    this.#handlers.set(op, handler);
    return () => void this.#handlers.set(op, null);
  }

  get(op: string): Handler {
    const handler = this.#handlers.get(op);
    if (handler) return handler;
    const { self: node, isStarting } = this.#server;
    if (handler === null) throw new ObError('OBS_NODE_CLOSED', { node, why: 'it is shutting down' });
    if (isStarting?.() === true) throw new ObError('OBS_NODE_CLOSED', { node, why: 'it is still starting' });
    throw new ObError('OBS_NODE_BAD_REQUEST', { what: `unknown operation '${op}'` });
  }
}

interface Waiting {
  readonly op: string;
  readonly onProgress: ((body: unknown) => void) | undefined;
}

export class Requests {
  readonly #ports: NodePorts;
  readonly #channel: NodeChannel;
  readonly #peer: NodePeer;
  readonly #handlers: HandlerTable<RequestHandler>;
  readonly #waiting = new PendingRequests<unknown, Waiting>();
  #answering = 0;

  constructor(
    ports: NodePorts,
    channel: NodeChannel,
    peer: NodePeer,
    handlers: HandlerTable<RequestHandler>,
  ) {
    this.#ports = ports;
    this.#channel = channel;
    this.#peer = peer;
    this.#handlers = handlers;
  }

  async ask(op: string, body: unknown, options: RequestOptions): Promise<unknown> {
    const { timeoutMs = nodeRequestMsDefault, onProgress } = options;
    assert(isOpName(op), `'${op}' is the name of a request`);
    const { node, address } = this.#peer;
    if (!this.#channel.open)
      throw new ObError('OBS_NODE_UNREACHABLE', { node, address, why: 'the connection was closed' });
    if (this.#waiting.size >= nodeRequestsMax)
      throw new ObError('OBS_NODE_BUSY', {
        what: `the number of requests to node ${node}`,
        limit: nodeRequestsMax,
      });
    const id = this.#waiting.nextId();
    if (this.#channel.send({ kind: 'request', id, op, body }) === undefined)
      throw tooLarge(`the body of '${op}'`);
    const timer = this.#ports.clock.after(timeoutMs, () =>
      this.#waiting.take(id)?.reject(new ObError('OBS_NODE_TIMEOUT', { node, op, timeoutMs })),
    );
    return await this.#waiting.add(id, { op, onProgress }, timer);
  }

  /** Takes what concerns requests; false for another message. */
  message(message: NodeMessage | NodeBatch): boolean {
    switch (message.kind) {
      case 'request':
        void this.#answer(message);
        return true;
      case 'progress':
        this.#waiting.contextOf(message.id)?.onProgress?.(message.body);
        return true;
      case 'reply':
        this.#waiting.take(message.id)?.resolve(message.body);
        return true;
      case 'failure':
        this.#waiting.take(message.id)?.reject(errorOfNode(message.error, this.#peer.node));
        return true;
      default:
        return false;
    }
  }

  /** The channel ended. */
  closed(error: ObError): void {
    const { node } = this.#peer;
    this.#waiting.rejectAll(
      ({ op }) => new ObError('OBS_NODE_LOST', { node, op, why: error.message }, error),
    );
  }

  async #answer({ id, op, body }: NodeMessageOf<'request'>): Promise<void> {
    const channel = this.#channel;
    const { node, address } = this.#peer;
    let done = false;
    this.#answering += 1;
    try {
      if (this.#answering > nodeRequestsMax) {
        throw new ObError('OBS_NODE_BUSY', {
          what: 'the number of requests from one server',
          limit: nodeRequestsMax,
        });
      }
      const answer = await this.#handlers.get(op)(body, { nodeId: node, address }, told => {
        if (!done && channel.queuedBytes < progressBacklogBytes) {
          channel.send({ kind: 'progress', id, body: told });
        }
      });
      if (channel.send({ kind: 'reply', id, body: answer ?? null }) === undefined) {
        throw tooLarge(`the response to '${op}'`);
      }
    } catch (error) {
      if (isFatal(error)) this.#ports.onFatal(error);
      channel.send({ kind: 'failure', id, error: remoteError(error, this.#ports.identity().node) });
    } finally {
      done = true;
      this.#answering -= 1;
    }
  }
}

const tooLarge = (what: string): ObError =>
  new ObError('OBS_NODE_BAD_REQUEST', { what: `${what} is over ${nodeJsonBytesMax} bytes` });

/** A request of a node to itself, with the checks, the copies and the time limit of one over the network. */
export function askHere(
  ports: NodePorts,
  handlers: HandlerTable<RequestHandler>,
  op: string,
  body: unknown,
  options: RequestOptions,
): Promise<unknown> {
  const { timeoutMs = nodeRequestMsDefault, onProgress } = options;
  const { node, address } = ports.identity();
  const copied = (value: unknown, what: string): unknown => {
    const text = JSON.stringify(value) ?? 'null';
    if (Buffer.byteLength(text) > nodeJsonBytesMax) throw tooLarge(what);
    return JSON.parse(text);
  };
  return new Promise((resolve, reject) => {
    let done = false;
    const timer = ports.clock.after(timeoutMs, () => {
      done = true;
      reject(new ObError('OBS_NODE_TIMEOUT', { node, op, timeoutMs }));
    });
    const run = async (): Promise<unknown> => {
      const asked = copied(body, `the body of '${op}'`);
      const answer = await handlers.get(op)(asked, { nodeId: node, address: address ?? '' }, told => {
        if (!done) onProgress?.(copied(told, `the progress of '${op}'`));
      });
      return copied(answer, `the response to '${op}'`);
    };
    run()
      .then(resolve, (error: unknown) => reject(errorHere(error, node)))
      .finally(() => {
        done = true;
        timer.cancel();
      });
  });
}
