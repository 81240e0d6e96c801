/** Logs `obstandby sql` in to a server or a proxy, and limits the time that this may take. */
import type { Connection } from 'mysql2/promise';
import { holdMsMax } from '../api/proxy/proxy-parameters.ts';
import { autoFailoverThresholdMs } from '../api/site/auto-failover-types.ts';
import { addressText, type NetAddress } from '../base/address.ts';
import { ObError } from '../base/errors.ts';
import { openMysqlSocket } from '../client/mysql-socket.ts';
import { wakeWaitMsMax } from '../mysql/limits.ts';

const greetingMs = 10_000;
/**
 * A minute more than a proxy can hold a login. It adds to its `holdMs` the wait for a wake, or that for an
 * automatic failover, which may begin after two thresholds.
 */
const loginMs = holdMsMax + Math.max(wakeWaitMsMax, 2 * autoFailoverThresholdMs.max) + 60_000;

/** Throws OBS_CLI_LOGIN_TIMEOUT, and the errors of mysql2. */
export async function logInWithinLimits(
  { tls, ...address }: NetAddress & { readonly tls: boolean },
  user: string,
  password: string,
): Promise<Connection> {
  const { createConnection } = await import('mysql2/promise');
  const socket = openMysqlSocket(address, tls ? {} : undefined);
  const { stream } = socket;
  const late = Promise.withResolvers<never>();
  const limit = (what: string, ms: number): NodeJS.Timeout =>
    setTimeout(() => {
      const details = { address: addressText(address), what, seconds: ms / 1_000 };
      late.reject(new ObError('OBS_CLI_LOGIN_TIMEOUT', details));
      stream.destroy();
    }, ms);
  const greetingLimit = limit('send a greeting', greetingMs);
  const loginLimit = limit('complete the login', loginMs);
  stream.once('data', () => clearTimeout(greetingLimit));
  const connection = createConnection({
    ...socket,
    // The limit of mysql2 cannot tell a greeting from a login.
    connectTimeout: 0,
    user,
    password,
    // Tells the server that no driver has escaped anything in the text, or chosen a collation.
    connectAttributes: { _client_name: 'obstandby' },
    dateStrings: true,
    jsonStrings: true,
    supportBigNumbers: true,
  });
  return Promise.race([late.promise, connection]).finally(() => {
    clearTimeout(greetingLimit);
    clearTimeout(loginLimit);
  });
}
