/**
 * Carries the result of a forwarded operation that does not fit one message, such as the outcomes of a
 * failover of thousands of tenants. The server that ran the operation keeps the result, and the caller
 * fetches it in parts.
 */
import { ObError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import { type ResponseOf, toServer } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { opsCalls } from './calls.ts';
import { largeResultsMax, resultPartLength } from './limits.ts';

export type Result = ResponseOf<typeof opsCalls, 'node.operate'>;

export class LargeResults {
  readonly #self: NodeId;
  /** The results as JSON, oldest first. */
  readonly #kept = new Map<string, string>();

  constructor(calls: NodeCalls, self: NodeId) {
    this.#self = self;
    opsCalls.serve(calls, { 'node.result': ({ id, from }) => this.#part(id, from) });
  }

  /** The caller names the result with `id`. Without one, it gets the result whole. */
  respond(value: unknown, id: string | undefined): Result {
    const text = JSON.stringify(value);
    if (id === undefined || text.length <= resultPartLength) return { value };
    this.#kept.set(id, text);
    for (const oldest of this.#kept.keys()) if (this.#kept.size > largeResultsMax) this.#kept.delete(oldest);
    return { kept: { node: this.#self, id, length: text.length } };
  }

  #part(id: string, from: number): string {
    const text = this.#kept.get(id);
    if (text === undefined)
      throw new ObError('OBS_CLUSTER_OUTCOME_UNKNOWN', { node: this.#self, what: 'node.result' });
    if (from + resultPartLength >= text.length) this.#kept.delete(id);
    return text.slice(from, from + resultPartLength);
  }
}

/** Returns the value that was passed to `respond`, fetching its parts if necessary. */
export async function resultOf(calls: NodeCalls, { value = null, kept }: Result): Promise<unknown> {
  if (kept === undefined) return value;
  const { node, id, length } = kept;
  let text = '';
  while (text.length < length)
    text += await opsCalls.ask(toServer(calls, node), 'node.result', { id, from: text.length });
  return JSON.parse(text);
}
