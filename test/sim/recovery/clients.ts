/**
 * Busy tenants behind a proxy. Each tries five inserts a second in one session. While it has no leader, its
 * statement is held, and the probes name it at every server of both sites, at the pace of `server-probe.ts`.
 */
import { proxyParameterDefaults } from '../../../src/api/proxy/proxy-parameters.ts';
import { isObError, ObError } from '../../../src/base/errors.ts';
import { probeGapMs, probePollMs } from '../../../src/proxy/limits.ts';
import type { TenantAccess } from '../../../src/sql/directory.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { Scheduler } from '../clusters/scheduler.ts';
import type { Server, Serving } from '../clusters/server.ts';

const insert = { sql: 'INSERT INTO list (id) VALUES (1)', parameters: [], rowsMax: 1 };

const lost = (): Error => new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: 'a statement' });

/** Runs `work` when the server's main thread gets to the request. */
function request<Result>({ process }: Serving, work: () => Promise<Result> | Result): Promise<Result> {
  const turn = new Promise<void>(resolve => process.processor.run('client', resolve));
  return process.serve(turn.then(work), lost);
}

function ignoreRefusal(error: unknown): undefined {
  if (!isObError(error)) throw error;
}

class Client {
  readonly name: string;
  /** When each insert was acknowledged. */
  readonly commits: number[] = [];
  /** Where its statements go. */
  leader: Serving | null = null;
  /** Resolves when the leader changes. */
  moved = Promise.withResolvers<void>();

  constructor(name: string) {
    this.name = name;
  }

  route(leader: Serving | null): void {
    if (leader === this.leader) return;
    this.leader = leader;
    this.moved.resolve();
    this.moved = Promise.withResolvers();
  }
}

export class Clients {
  readonly all: readonly Client[];
  readonly #scheduler: Scheduler;
  /** The servers that have not responded to a probe in time. */
  readonly #hung = new Set<Serving>();

  /** They run until the simulation ends. */
  constructor(scheduler: Scheduler, servers: readonly Server[], names: readonly string[], random: SimRandom) {
    this.#scheduler = scheduler;
    this.all = names.map(name => new Client(name));
    const loops = [
      ...this.all.map(client => this.#write(client, random.fork())),
      ...servers.map(server => this.#probe(server)),
    ];
    Promise.all(loops).catch((error: unknown) => scheduler.fail(error));
  }

  async #write(client: Client, random: SimRandom): Promise<void> {
    for (;;) {
      const { leader, moved } = client;
      if (leader !== null)
        await this.#session(client, leader, moved.promise, random).catch((error: unknown) => {
          ignoreRefusal(error);
          if (client.leader === leader) client.route(null);
        });
      await moved.promise;
    }
  }

  /** Ends when the tenant has another leader. */
  async #session(client: Client, at: Serving, moved: Promise<void>, random: SimRandom): Promise<void> {
    const login = request(at, async () => {
      await at.sql.wake?.(client.name, true);
      const access = at.sql.find(client.name);
      if (access === undefined) throw lost();
      at.sql.noteVisit?.(client.name);
      return { access, session: access.engine.openSession() };
    });
    let hasMoved = false;
    void moved.then(async () => {
      hasMoved = true;
      const opened = await login.catch(ignoreRefusal);
      if (at.process.isAlive) await opened?.session.close();
    });
    const execute = async (access: TenantAccess): Promise<void> => {
      await access.pace?.();
      await access.admit();
      if (!hasMoved) await (await login).session.execute(insert);
      if (!hasMoved) client.commits.push(this.#scheduler.now);
    };
    const opened = await Promise.race([login, moved]);
    while (opened && !hasMoved) {
      await Promise.race([request(at, () => execute(opened.access)), moved]);
      if (!hasMoved) await this.#scheduler.sleep(random.between(100, 300));
    }
  }

  /** Between two regular probes, a server reports the held tenants that have changed. */
  async #probe(server: Server): Promise<void> {
    const { probeIntervalMs, probeTimeoutMs } = proxyParameterDefaults;
    const { loop } = this.#scheduler;
    const changed = new Set<string>();
    const named = new Set<Client>();
    let watched: Serving | null = null;
    for (let allDueAt = 0; ;) {
      const { serving } = server;
      if (serving !== watched) {
        serving?.sql.onChange?.(name => changed.add(name));
        [watched, allDueAt] = [serving, 0];
      }
      const held = this.all.filter(({ leader }) => leader === null || this.#hung.has(leader));
      const asked = loop.now >= allDueAt ? held : held.filter(client => !named.has(client));
      const hasNews = asked.length > 0 || held.some(({ name }) => changed.has(name));
      named.clear();
      for (const client of held) named.add(client);
      if (serving !== null && (hasNews || loop.now >= allDueAt)) {
        changed.clear();
        const cancel = loop.after(probeTimeoutMs, () => this.#hung.add(serving));
        await request(serving, () => this.#report(serving, asked)).catch(ignoreRefusal);
        cancel();
        this.#hung.delete(serving);
        if (loop.now >= allDueAt) allDueAt = loop.now + probeIntervalMs;
      }
      await this.#scheduler.sleep(serving === null ? probePollMs : probeGapMs);
    }
  }

  #report(serving: Serving, asked: readonly Client[]): void {
    for (const client of this.all) {
      const interest = asked.includes(client) ? 'use' : 'watch';
      let status: ReturnType<TenantAccess['status']> | undefined;
      try {
        status = serving.sql.find(client.name, interest)?.status(interest);
      } catch (error) {
        ignoreRefusal(error);
      }
      if (status?.leads === true && status.writable) client.route(serving);
      else if (client.leader === serving && status?.leads !== true) client.route(null);
    }
  }
}
