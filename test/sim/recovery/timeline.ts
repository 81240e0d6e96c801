/** Where the busy tenants' pause goes, and what idle tenants get done before it has ended. */
import { servingAt } from '../clusters/cold-sites.ts';
import type { Cost } from '../clusters/costs.ts';
import type { Serving, Site } from '../clusters/server.ts';
import type { Fleet } from './fleet.ts';

/** `listening`: a server has started. `open`: so has a replica. `role`: the leader has read its role row. */
const stages = ['listening', 'open', 'elected', 'role', 'writable'] as const;
type Stage = (typeof stages)[number];

type Work = Record<'opens' | 'elections' | 'sysCalls' | 'logins', number>;

export interface Account {
  /** When the median and the last busy tenant reached each stage for the last time. */
  readonly stagesMs: Record<Stage, readonly [number, number]>;
  /** When `sys` last got a leader. */
  readonly sysMs: number;
  readonly ofBusy: Work;
  /** Of warm and cold tenants. */
  readonly ofIdle: Work;
  /** The longest call to `sys` for a busy tenant. */
  readonly sysCallMs: number;
}

const sampleMs = 50;

export class Timeline {
  readonly #fleet: Fleet;
  readonly #site: Site;
  readonly #began: number;
  /** By tenant and stage, when it had last not been reached. */
  readonly #lackedAt = new Map<string, number>();
  readonly #terms = new Map<string, number>();
  readonly #watched = new Set<Serving>();
  readonly #work = { busy: noWork(), idle: noWork(), owing: noWork() };
  readonly #stopCosts: () => readonly Cost[];
  #sysCallMs = 0;
  #cancel = (): void => {};

  constructor(fleet: Fleet, site: Site) {
    this.#fleet = fleet;
    this.#site = site;
    this.#began = fleet.scheduler.now;
    this.#stopCosts = fleet.scheduler.costs.record();
    this.#sample();
  }

  close(): Account {
    this.#cancel();
    for (const { kind, what } of this.#stopCosts()) {
      if (kind === 'open') this.#count(what, 'opens');
      if (kind === 'login') this.#count(what, 'logins');
    }
    const timesOf = (stage: Stage) => {
      const times = this.#fleet.tenants.busy.map(name => this.#lackedAt.get(`${name} ${stage}`) ?? 0);
      times.sort((one, other) => one - other);
      return [stage, [times[times.length >> 1], times.at(-1)]];
    };
    return {
      stagesMs: Object.fromEntries(stages.map(timesOf)),
      sysMs: this.#lackedAt.get('sys') ?? 0,
      ofBusy: { ...this.#work.busy },
      ofIdle: { ...this.#work.idle },
      sysCallMs: this.#sysCallMs,
    };
  }

  #count(name: string, what: keyof Work): void {
    const kind = /^(busy|owing|warm|cold)\d/.exec(name)?.[1];
    if (kind !== undefined) this.#work[kind === 'busy' || kind === 'owing' ? kind : 'idle'][what] += 1;
  }

  #sample(): void {
    const { scheduler, tenants } = this.#fleet;
    const ms = Math.round(scheduler.now - this.#began);
    const servers = servingAt(this.#site);
    for (const serving of servers) if (!this.#watched.has(serving)) this.#watchSysCalls(serving);
    if (!servers.some(({ parts }) => parts.replicas.sys?.replica.leads)) this.#lackedAt.set('sys', ms);
    for (const name of Object.values(tenants).flat()) {
      const leader = this.#fleet.leaderAt(this.#site, name);
      const term = leader?.log.state().proposalId ?? this.#terms.get(name) ?? 0;
      if (ms > 0 && term !== this.#terms.get(name)) this.#count(name, 'elections');
      this.#terms.set(name, term);
      if (!name.startsWith('busy')) continue;
      const reached: Record<Stage, boolean> = {
        listening: servers.length > 0,
        open: servers.some(({ parts }) => parts.registry.find(name) !== undefined),
        elected: leader !== undefined,
        role: Boolean(leader?.leadership),
        writable: leader?.leadership?.serves === true,
      };
      for (const stage of stages) if (!reached[stage]) this.#lackedAt.set(`${name} ${stage}`, ms);
    }
    this.#cancel = scheduler.loop.after(sampleMs, () => this.#sample());
  }

  /** Counts the calls that name a tenant first, and those for its role row. */
  #watchSysCalls(serving: Serving): void {
    const { scheduler } = this.#fleet;
    const { host, registry } = serving.parts;
    const watch = (calls: object, boundId?: number): void => {
      for (const [method, call] of Object.entries(calls))
        calls[method] = (...parameters: unknown[]) => {
          const id = boundId ?? parameters[0];
          const result = call(...parameters);
          const name = typeof id === 'number' ? (registry.replica(id)?.file.tenant.name ?? '') : '';
          if (method === 'roleStore') watch(result, id);
          else {
            const began = scheduler.now;
            this.#count(name, 'sysCalls');
            void Promise.allSettled([result]).then(() => {
              if (name.startsWith('busy')) this.#sysCallMs = Math.max(this.#sysCallMs, scheduler.now - began);
            });
          }
          return result;
        };
    };
    this.#watched.add(serving);
    watch(host.store);
  }
}

const noWork = (): Work => ({ opens: 0, elections: 0, sysCalls: 0, logins: 0 });
