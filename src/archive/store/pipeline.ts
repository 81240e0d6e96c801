/** Overlaps the transfers of consecutive objects. */

/**
 * Yields the results in order, with up to `width` tasks running. When it ends, also by an error, no task is running any more.
 */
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
