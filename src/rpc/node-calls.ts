/**
 * The interface for requests to the servers of the cluster, including this one. `NodeLinks` carries them
 * between servers; a standalone server handles them locally.
 */
import type { NetAddress } from '../base/address.ts';
import { ObError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import { errorHere } from './remote-error.ts';
import type { RequestHandler, RequestOptions } from './requests.ts';

export type { RequestHandler } from './requests.ts';

export interface NodeCalls {
  /**
   * Throws the remote handler's error. Among errors of kind `unavailable`, OBS_NODE_TIMEOUT and OBS_NODE_LOST
   * mean that the request may have been executed, and any other code that it was not.
   */
  request(to: NodeId, op: string, body: unknown, options?: RequestOptions): Promise<unknown>;
  /** Asks whichever server is at an address. */
  requestAt(address: NetAddress, op: string, body: unknown, options?: RequestOptions): Promise<unknown>;
  /** One handler a name, until the returned function is called. */
  onRequest(op: string, handler: RequestHandler): () => void;
  /** True if the link to that server is down or has missed a keep-alive. */
  isSilent?(node: NodeId): boolean;
}

/** The calls of a standalone server. */
export class LoneCalls implements NodeCalls {
  readonly #self: NodeId;
  readonly #handlers = new Map<string, RequestHandler>();

  constructor(self: NodeId) {
    this.#self = self;
  }

  async request(to: NodeId, op: string, body: unknown, options: RequestOptions = {}): Promise<unknown> {
    const handler = this.#handlers.get(op);
    if (to !== this.#self || handler === undefined) throw new ObError('OBS_NODE_UNKNOWN', { node: to });
    // Values are copied, as they would be over the network.
    const copy = (value: unknown): unknown => JSON.parse(JSON.stringify(value ?? null)) as unknown;
    const from = { nodeId: this.#self, address: '' };
    try {
      return copy(await handler(copy(body), from, told => options.onProgress?.(copy(told))));
    } catch (error) {
      throw errorHere(error, this.#self);
    }
  }

  requestAt(): Promise<unknown> {
    return Promise.reject(new ObError('OBS_CLUSTER_OF_ONE'));
  }

  onRequest(op: string, handler: RequestHandler): () => void {
    this.#handlers.set(op, handler);
    return () => this.#handlers.delete(op);
  }
}

/** True if the request may have been executed despite the error. */
export const mayHaveBeenDone = (error: ObError): boolean =>
  error.code === 'OBS_NODE_TIMEOUT' || error.code === 'OBS_NODE_LOST' || error.kind === 'unknown';
