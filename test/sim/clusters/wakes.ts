/** The sites and the client of the tests of wakes. */
import { isObError } from '../../../src/base/errors.ts';
import { coldLoginsOf } from '../../../src/sql/early-login.ts';
import { rememberUsers } from '../../../src/sql/users.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { executeAt } from './clients.ts';
import { ColdSites, servingAt } from './cold-sites.ts';
import type { Serving } from './server.ts';

/** Runs a script on a cluster of three and a site of one. */
export async function withSites(script: (sites: ColdSites) => Promise<void>): Promise<void> {
  class Scripted extends ColdSites {
    protected override async play(): Promise<Record<string, number>> {
      await this.startServers();
      for (const { parts } of this.sites.flatMap(servingAt))
        Object.assign(parts.host, { beforeSuspend: rememberUsers, coldLogins: coldLoginsOf });
      await script(this);
      return {};
    }
  }
  const trace = process.env['OBSTANDBY_SIM_TRACE'] ? console.log : undefined;
  await new Scripted([3, 1], new SimRandom(1), trace).run();
}

/** One login and one write, with no second attempt. Like a client, it follows a redirection to the leader. */
export async function logInAndWrite(sites: ColdSites, first: Serving, name: string): Promise<void> {
  const at = async (serving: Serving): Promise<void> => {
    await serving.sql.wake?.(name);
    await executeAt(serving, name, 'INSERT INTO list (id) VALUES (1)');
  };
  await at(first).catch((error: unknown) => {
    const node = isObError(error, 'OBS_TENANT_NOT_LEADER') ? error.details['node'] : null;
    const leader = servingAt(sites.a).find(({ parts }) => parts.host.self === node);
    if (leader === undefined) throw error;
    return at(leader);
  });
}

/** Whether this server could answer a login of root before the tenant's wake has ended. */
export const answersEarly = ({ sql }: Serving, name: string): boolean =>
  sql.waking?.(name)?.logins?.includes('"name":"root"') === true;
