/**
 * Assertions. They stay enabled in production: a process with a broken invariant must stop before it spreads
 * the damage. Use them only for programming errors and broken invariants, never for failures that a user, a
 * disk or a remote process can cause.
 */

/** A broken invariant. Code that catches it must end the process. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new AssertionError(`invariant broken: ${invariant}`);
}

export function must<T>(value: T | undefined | null, what: string): T {
  if (value === undefined || value === null) throw new AssertionError(`missing: ${what}`);
  return value;
}

/** The default of a switch over a tagged union: the type checker proves that it is never reached. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable case: ${JSON.stringify(value)}`);
}
