/** The check that new workers must pass before they replace the old ones. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { CheckLogin } from '../../api/proxy/fleet-protocol.ts';
import { checkMs } from '../../proxy/limits.ts';
import type { Trial } from '../../proxy/supervisor.ts';

export interface GateOptions {
  readonly clusters: readonly { readonly id: string; readonly name: string }[];
  readonly login: CheckLogin | null;
  /** Until 0.10: workers of 0.8 apply `sql.tlsRequired` to loopback too. */
  readonly needsTls: boolean;
}

/** Rejects with the reason. Ignores a cluster that the old workers cannot reach, unless none answers. */
export async function passGate(trial: Trial, { clusters, login, needsTls }: GateOptions): Promise<void> {
  const results = await trial.checkCandidates();
  const silent = clusters.filter(({ id }) => results.some(result => result[id] !== true));
  if (silent.length === clusters.length) throw new Error('no cluster answered a query from the new workers');
  const before = silent.length === 0 ? {} : await trial.checkServing();
  const lost = silent.find(({ id }) => before[id] === true);
  if (lost !== undefined) throw new Error(`cluster ${lost.name} did not answer a query from the new workers`);
  if (login !== null) await queryAsClient(trial, login, needsTls);
}

/** Through a loopback listener of its own, because the public one leads to the old workers. */
async function queryAsClient(trial: Trial, { user, password }: CheckLogin, needsTls: boolean): Promise<void> {
  const { createConnection } = await import('mysql2/promise');
  const host = '127.0.0.1';
  const listener = createServer({ pauseOnConnect: true }, socket => trial.accept(socket));
  try {
    await once(listener.listen(0, host), 'listening');
    const { port } = listener.address() as AddressInfo;
    // The certificate is this proxy's own, for its public name.
    const tls = needsTls ? { ssl: { rejectUnauthorized: false } } : {};
    const connection = await createConnection({
      host,
      port,
      user,
      password,
      connectTimeout: checkMs,
      ...tls,
    });
    connection.on('error', () => {});
    await connection.query({ sql: 'SELECT 1', timeout: checkMs }).finally(() => connection.destroy());
  } catch (error) {
    throw new Error(`a query as ${user} failed: ${(error as Error).message}`, { cause: error });
  } finally {
    listener.close();
  }
}
