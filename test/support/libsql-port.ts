/** A libSQL listener in the test's process, in front of a MySQL port. */
import { tenantTokenText } from '../../src/base/tenant-token.ts';
import { LibsqlListener, type LibsqlListenerOptions } from '../../src/libsql/listener.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { tenantTokens } from '../../src/sql/libsql/tokens.ts';
import type { WholeFrontEnd } from './whole-front-end.ts';

export interface TestLibsql {
  readonly url: string;
  readonly listener: LibsqlListener;
  readonly stop: () => Promise<void>;
}

export async function startLibsql(
  sqlPort: number,
  options: Partial<LibsqlListenerOptions> = {},
): Promise<TestLibsql> {
  const listener = new LibsqlListener({
    host: '127.0.0.1',
    port: 0,
    tls: undefined,
    sql: { host: '127.0.0.1', port: sqlPort, requiresTls: false },
    bodyBytesMax: 4_194_304,
    responseBytesMax: 33_554_432,
    streamIdleMs: 600_000,
    signUp: (_request, response) => response.destroy(),
    clock: nodeClock,
    random: nodeRandom,
    logger: silentLogger,
    ...options,
  });
  const port = await listener.start();
  return {
    url: `${options.tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`,
    listener,
    stop: () => listener.stop(),
  };
}

/** Creates a token of the tenant `acme`. */
export async function createToken({ site }: WholeFrontEnd, name: string, readOnly = false): Promise<string> {
  const secret = Buffer.from(nodeRandom.bytes(32)).toString('base64url');
  await tenantTokens.store({ name: 'acme', engine: site.engine }, { name, readOnly }, secret, {
    random: nodeRandom,
    clock: nodeClock,
  });
  return tenantTokenText({ tenant: 'acme', name, secret });
}
