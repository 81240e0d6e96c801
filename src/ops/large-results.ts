/**
 * Carries the result of a forwarded operation that does not fit one message, such as the outcomes of a
 * failover of thousands of tenants. The server that ran the operation keeps the result, and the caller
 * fetches it in parts.
 */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { rootOrderMs } from '../base/limits.ts';
import type { NodeId } from '../base/scalars.ts';
import { nodeShape, parseBody } from '../rpc/node-body.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { largeResultsMax, resultPartLength } from './limits.ts';

const partRequest = z.object({ id: z.string(), from: z.int().min(0) });
const responseSchema = z.object({
  value: z.unknown().optional(),
  kept: z.object({ node: nodeShape, id: z.string(), length: z.int() }).optional(),
});

export class LargeResults {
  readonly #self: NodeId;
  /** The results as JSON, oldest first. */
  readonly #kept = new Map<string, string>();

  constructor(calls: NodeCalls, self: NodeId) {
    this.#self = self;
    calls.onRequest('node.result', async body => this.#part(parseBody(partRequest, body)));
  }

  /** The caller names the result with `id`. Without one, it gets the result whole. */
  respond(value: unknown, id: string | undefined): z.output<typeof responseSchema> {
    const text = JSON.stringify(value);
    if (id === undefined || text.length <= resultPartLength) return { value };
    this.#kept.set(id, text);
    for (const oldest of this.#kept.keys()) if (this.#kept.size > largeResultsMax) this.#kept.delete(oldest);
    return { kept: { node: this.#self, id, length: text.length } };
  }

  #part({ id, from }: z.output<typeof partRequest>): string {
    const text = this.#kept.get(id);
    if (text === undefined)
      throw new ObError('OBS_CLUSTER_OUTCOME_UNKNOWN', { node: this.#self, what: 'node.result' });
    if (from + resultPartLength >= text.length) this.#kept.delete(id);
    return text.slice(from, from + resultPartLength);
  }
}

/** Returns the value that was passed to `respond`, fetching its parts if necessary. */
export async function resultOf(calls: NodeCalls, response: unknown): Promise<unknown> {
  const { value = null, kept } = parseBody(responseSchema, response);
  if (kept === undefined) return value;
  const { node, id, length } = kept;
  let text = '';
  while (text.length < length) {
    const part = await calls.request(
      node,
      'node.result',
      { id, from: text.length },
      { timeoutMs: rootOrderMs },
    );
    text += parseBody(z.string().min(1), part);
  }
  return JSON.parse(text);
}
