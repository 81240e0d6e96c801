/**
 * Pending calls into a core, each identified by a token. Every call gets exactly one response.
 *
 * Must never leave a caller waiting for a core that has stopped.
 */
import { AwaitedReplies } from '../base/awaited-replies.ts';
import type { PalfOutcome, PalfReply } from '../palf/effects.ts';
import type { Token } from '../palf/inputs.ts';

interface Caller {
  readonly resolve: (outcome: PalfOutcome) => void;
  readonly reject: (error: Error) => void;
}

export class CoreCalls {
  readonly #callers = new AwaitedReplies<Caller>();
  /** The error that stopped the core. */
  #end: Error | undefined;

  /** Calls `send` with a new token; resolves with the core's answer to it. */
  ask(send: (token: Token) => void): Promise<PalfOutcome> {
    if (this.#end !== undefined) return Promise.reject(this.#end);
    return new Promise((resolve, reject) => send(this.#callers.add({ resolve, reject })));
  }

  settle({ token, outcome }: PalfReply): void {
    this.#callers.take(token).resolve(outcome);
  }

  /** Rejects all pending and future calls. */
  rejectAll(error: Error): void {
    this.#end = error;
    for (const caller of this.#callers.takeAll()) caller.reject(error);
  }
}
