/** Validates the bodies of requests between servers, which are untrusted until their schema is checked. */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { proposalId, tenantId } from '../base/scalars.ts';

export { nodeShape } from '../codec/node-message.ts';

export const tenantShape = z
  .int()
  .min(1)
  .transform(value => tenantId(value));

export const ofTenant = z.object({ tenantId: tenantShape });

/** The version of a config record. */
export const versionShape = z.object({
  proposalId: z
    .int()
    .min(0)
    .transform(value => proposalId(value)),
  sequence: z.int().min(0),
});

/** An address as host:port. */
export const addressShape = z.string().min(3).max(255);

/** Throws OBS_NODE_BAD_REQUEST. */
export function parseBody<Shape extends z.ZodType>(shape: Shape, body: unknown): z.output<Shape> {
  const parsed = shape.safeParse(body);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const what = `${issue?.path.join('.') ?? ''}: ${issue?.message ?? 'unexpected structure'}`;
  throw new ObError('OBS_NODE_BAD_REQUEST', { what });
}
