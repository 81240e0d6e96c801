/**
 * The wire form of errors: code, message and plain details. A disk failure or bug on another node is not
 * fatal for this one, and is reported here only as a failed request.
 */
import { AssertionError } from '../base/assert.ts';
import { isObError, ObError, reviveError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import type { ToldError } from '../codec/node-message.ts';

const textMax = 2_048;

/** Converts an error for the wire. `self` is the node on which it happened. */
export function remoteError(error: unknown, self: NodeId): ToldError {
  const told = isObError(error)
    ? error
    : new ObError('OBS_NODE_FAILED', {
        node: self,
        why: error instanceof Error ? error.message : 'unknown failure',
      });
  const details: Record<string, string | number | boolean | null> = {};
  for (const [key, value] of Object.entries(told.details)) {
    if (value !== undefined) details[key] = typeof value === 'string' ? value.slice(0, textMax) : value;
  }
  return { code: told.code, message: told.message.slice(0, textMax), details };
}

/** Converts a local request's error. An uncatalogued one shows no more than it would from another node. */
export const errorHere = (error: unknown, self: NodeId): unknown =>
  isObError(error) || error instanceof AssertionError
    ? error
    : new ObError('OBS_NODE_FAILED', { node: self, why: error instanceof Error ? error.message : '' }, error);

/** Converts an error that another node reported. */
export function errorOfNode(told: ToldError, node: NodeId): ObError {
  const error = reviveError(told);
  if (error.kind !== 'disk' && error.kind !== 'bug') return error;
  return new ObError('OBS_NODE_FAILED', { node, why: `${told.code}: ${told.message}` });
}
