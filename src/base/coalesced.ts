/** Merges concurrent requests for single keys into runs for many keys, one run at a time. */
import { SerialQueue } from './serial-queue.ts';

/**
 * Returns a function that resolves with the result of a run that included its key and started after the call,
 * so the result is never older than the request.
 */
export function coalesced<Key, Result>(
  run: (keys: readonly Key[]) => Promise<Result>,
  keysMax: number,
): (key: Key) => Promise<Result> {
  const runs = new SerialQueue();
  let next: { readonly keys: Set<Key>; readonly result: Promise<Result> } | null = null;
  return key => {
    if (next === null || next.keys.size >= keysMax) {
      const keys = new Set<Key>();
      const result = runs.run(() => {
        if (next?.keys === keys) next = null;
        return run([...keys]);
      });
      next = { keys, result };
    }
    next.keys.add(key);
    return next.result;
  };
}
