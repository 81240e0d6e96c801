/** Opens the libSQL port of a server or a proxy, in front of its MySQL port. */
import { addressText, isWildcardHost } from '../../base/address.ts';
import type { LibsqlListenerOptions } from '../../libsql/listener.ts';
import type { SqlPort } from '../../libsql/sql-session.ts';
import { nodeClock as clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { nodeRandom as random } from '../../platform/random.ts';
import type { ResourceBudget } from '../../platform/resource-budget.ts';
import type { ListenerCertificate } from '../security/certificates.ts';
import type { LibsqlConfig } from '../config/libsql-section.ts';
import { listening } from './listening.ts';

export interface LibsqlPort {
  readonly address: string;
  stop(): Promise<void>;
}

/** Returns null if the port is off. Throws OBS_SERVER_CANNOT_LISTEN. */
export async function openLibsqlPort(
  config: LibsqlConfig,
  certificate: ListenerCertificate | null,
  sqlPort: SqlPort,
  signUp: LibsqlListenerOptions['signUp'],
  logger: Logger,
  budget?: ResourceBudget,
): Promise<LibsqlPort | null> {
  const { host, port } = config;
  if (port === null) return null;
  const { LibsqlListener } = await import('../../libsql/listener.ts');
  const loopback = sqlPort.host === '::' ? '::1' : '127.0.0.1';
  const sql = isWildcardHost(sqlPort.host) ? { ...sqlPort, host: loopback } : sqlPort;
  const listener = new LibsqlListener({
    ...config,
    port,
    sql,
    signUp,
    tls: certificate?.server,
    budget,
    clock,
    random,
    logger,
  });
  const bound = await listening('libSQL', { host, port }, () => listener.start());
  return { address: addressText({ host, port: bound }), stop: () => listener.stop() };
}
