/** Overlaps the transfers of consecutive objects. */

/** Yields results in order, running up to `width` tasks. No task outlives it, even after an error. */
export async function* pipelined<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  width: number,
  task: (item: Item) => Promise<Result>,
): AsyncGenerator<Result> {
  const running: Promise<Result>[] = [];
  try {
    for await (const item of items) {
      const result = task(item);
      // The error is thrown when its turn comes.
      result.catch(() => {});
      running.push(result);
      if (running.length >= width) yield* running.splice(0, 1);
    }
    while (running.length > 0) yield* running.splice(0, 1);
  } finally {
    await Promise.allSettled(running);
  }
}
