/**
 * Paces large log messages into a connection that all tenants share. A bulk load hands over megabytes at
 * once. Sent at once, they would block the event loop while they are hashed, and every other tenant's commit
 * would queue behind them. They wait here instead, and the tenants take turns. Small messages bypass the
 * queue, unless their own tenant has one waiting.
 */
import { must } from '../base/assert.ts';
import { afterEvents, type Clock } from '../platform/clock.ts';
import { bulkMessageBytesMin, bulkPollMs, bulkTurnBytes } from './limits.ts';
import type { StreamKey } from './member-net.ts';

interface Message {
  readonly key: StreamKey;
  readonly parts: readonly Uint8Array[];
  readonly bytes: number;
}

export interface BulkSink {
  /** Returns the bytes that the kernel has not accepted yet. */
  queuedBytes(): number;
  send(key: StreamKey, parts: readonly Uint8Array[], bytes: number): void;
}

export class BulkQueue {
  readonly #clock: Clock;
  readonly #sink: BulkSink;
  /** The queues by tenant, in the order of their turns. None is empty. */
  readonly #queues = new Map<number, Message[]>();
  #bytes = 0;
  #isTurnDue = false;

  constructor(clock: Clock, sink: BulkSink) {
    this.#clock = clock;
    this.#sink = sink;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** False: the caller sends the message itself. */
  take(key: StreamKey, parts: readonly Uint8Array[], bytes: number): boolean {
    const queue = this.#queues.get(key.tenantId);
    if (queue === undefined && bytes < bulkMessageBytesMin) return false;
    if (queue === undefined) this.#queues.set(key.tenantId, [{ key, parts, bytes }]);
    else queue.push({ key, parts, bytes });
    this.#bytes += bytes;
    if (!this.#isTurnDue) this.#turn();
    return true;
  }

  /** Returns how many messages were dropped. */
  clear(): number {
    const dropped = [...this.#queues.values()].flat().length;
    this.#queues.clear();
    this.#bytes = 0;
    return dropped;
  }

  readonly #turn = (): void => {
    this.#isTurnDue = this.#queues.size > 0;
    if (!this.#isTurnDue) return;
    let room = bulkTurnBytes - this.#sink.queuedBytes();
    if (room <= 0) {
      this.#clock.after(bulkPollMs, this.#turn);
      return;
    }
    for (const [tenant, queue] of this.#queues) {
      const { key, parts, bytes } = must(queue.shift(), 'a waiting message');
      // The tenant goes to the end of the line, where this loop meets it again.
      this.#queues.delete(tenant);
      if (queue.length > 0) this.#queues.set(tenant, queue);
      this.#bytes -= bytes;
      this.#sink.send(key, parts, bytes);
      room -= bytes;
      if (room <= 0) break;
    }
    afterEvents(this.#clock, this.#turn);
  };
}
