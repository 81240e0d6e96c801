/** Collects the effects of the current step in order, and allocates the ids of IO operations and reads. */
import type { NodeId } from '../base/scalars.ts';
import type { PalfMessage } from '../codec/palf-message.ts';
import type { PalfEffect, PalfOutcome, PalfRefusal, PalfSend, PalfTrace } from './effects.ts';
import type { Token } from './inputs.ts';

/**
 * Queues a message in place of an earlier one of its kind to the same node. A later response subsumes an
 * earlier one, so the queue stays bounded while the disk hangs.
 */
export function owe(sends: PalfSend[], send: PalfSend): void {
  const at = sends.findIndex(({ to, message }) => to === send.to && message.kind === send.message.kind);
  if (at >= 0) sends.splice(at, 1);
  sends.push(send);
}

export class Outbox {
  #effects: PalfEffect[] = [];
  #lastId = 0;

  get isEmpty(): boolean {
    return this.#effects.length === 0;
  }

  nextId(): number {
    this.#lastId += 1;
    return this.#lastId;
  }

  push(effect: PalfEffect): void {
    this.#effects.push(effect);
  }

  /** The message must promise only what is already durable. */
  send(to: NodeId, message: PalfMessage): void {
    this.#effects.push({ kind: 'send', to, message });
  }

  reply(token: Token, outcome: PalfOutcome): void {
    this.#effects.push({ kind: 'reply', token, outcome });
  }

  refuse(token: Token, refusal: PalfRefusal): void {
    this.reply(token, { kind: 'refused', refusal });
  }

  successor(node: NodeId, mayStay: boolean): void {
    this.#effects.push({ kind: 'successor', node, mayStay });
  }

  trace(trace: PalfTrace): void {
    this.#effects.push({ kind: 'trace', trace });
  }

  take(): readonly PalfEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}
