/** Waits for work that cannot itself be cancelled. */

export function abortable<Value>(work: Promise<Value>, signal: AbortSignal): Promise<Value> {
  const { promise, resolve, reject } = Promise.withResolvers<Value>();
  const abort = (): void => reject(signal.reason);
  if (signal.aborted) abort();
  signal.addEventListener('abort', abort);
  void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  return promise;
}
