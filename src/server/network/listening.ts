/** Opens a listener. If the address cannot be bound, the error names the listener. */
import { isObError, ObError } from '../../base/errors.ts';
import { codeOf } from '../../platform/disk.ts';

/** Throws OBS_SERVER_CANNOT_LISTEN for a system error, and passes on any other error of `start`. */
export async function listening<Bound>(
  listener: string,
  { host, port }: { readonly host: string; readonly port: number },
  start: () => Promise<Bound>,
): Promise<Bound> {
  try {
    return await start();
  } catch (error) {
    const why = codeOf(error);
    if (isObError(error) || why === undefined) throw error;
    throw new ObError('OBS_SERVER_CANNOT_LISTEN', { door: listener, address: `${host}:${port}`, why }, error);
  }
}
