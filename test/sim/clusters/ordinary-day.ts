/**
 * The recommended layout under an ordinary load: three servers, a standby site and an archive, with tenants
 * that each commit now and then. It counts the work of all servers together.
 */
import { must } from '../../../src/base/assert.ts';
import { sysTenantId } from '../../../src/base/scalars.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { LoneCalls } from '../../../src/rpc/node-calls.ts';
import { NodeLinks } from '../../../src/rpc/node-links.ts';
import { PeerChannel } from '../../../src/standby/network/peer-channel.ts';
import { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { applyPatches, type Patch, wrap } from '../patch.ts';
import { ColdSites } from './cold-sites.ts';

/**
 * `entry` counts each log entry once, and `call` is a request between the servers of a site. `siteMessage`
 * leaves out the heartbeats of the shared link, whose number does not depend on the tenants.
 * `heartbeat` renews the lease between two servers, at a fixed pace.
 * `scrub` has the worker requests of each server's rotation, which has a fixed pace.
 * `watermark` has the archive requests of each server's watermark writer, whose pace is fixed too.
 */
const workKinds = [
  'entry',
  'paxos',
  'heartbeat',
  'siteMessage',
  'workerRequest',
  'scrub',
  'flush',
  'sysCommit',
  'login',
  'archive',
  'watermark',
  'call',
  'timer',
] as const;
type WorkKind = (typeof workKinds)[number];
export type Work = Record<WorkKind, number>;

/**
 * `rest` is a second with cold tenants. The others exclude that, and are for one tenant's second or commit.
 */
export type DayLoad = 'rest' | 'idle' | 'commitEvery1s' | 'commitEvery10s';

/** Long enough to keep the tenants warm between their commits. */
const coolAfterMs = 300_000;
/** A multiple of the periods of the background work. */
const windowMs = 30_000;
/** A watermark writer's own objects, and the audits of one idle and one cold tenant a minute. */
const writerRequest = /^\w+ watermarks\/|^list tenant-[^/]+\/$|^audit$/;

export class OrdinaryDay extends ColdSites {
  readonly work = {} as Record<DayLoad, Work>;
  /**
   * How often each call, message and so on occurred in each window. It explains a budget that is exceeded.
   */
  readonly details = {} as Record<DayLoad, string[]>;
  #seen: string[] = [];

  readonly #tenants: number;
  readonly #primaryZone: string;

  constructor(tenants: number, primaryZone: string) {
    super([3, 1], new SimRandom(1));
    this.#tenants = tenants;
    this.#primaryZone = primaryZone;
  }

  override async run(): Promise<Record<string, number>> {
    const undo = applyPatches(this.#counters());
    return super.run().finally(undo);
  }

  protected override async play(): Promise<Record<string, number>> {
    const { a, b, scheduler } = this;
    await this.pair();
    // The last one stays cold, so that the work for cold tenants goes on in every window.
    await this.populate(this.#tenants + 1, { primaryZone: this.#primaryZone });
    // If virtual time passed during file calls, the machine's load could shift a poll to another window.
    scheduler.waitsForFiles = true;
    // The background work slows down for a while after the last change.
    await scheduler.sleep(windowMs);
    const rest = await this.#count(() => scheduler.sleep(windowMs));
    this.#report('rest', rest, windowMs / 1_000);
    const measure = async (load: DayLoad, units: number, run: () => Promise<unknown>): Promise<void> => {
      const spent = [...(await this.#count(run))];
      const extra = spent.map(([name, count]) => [name, count - (rest.get(name) ?? 0)] as const);
      this.#report(load, new Map(extra.filter(([, count]) => count > 0)), units * this.#tenants);
    };

    for (const server of this.servers) server.coolAfter(coolAfterMs);
    await this.restart(b);
    await this.#commitEvery(1_000, 1_000);
    // The restart check of each warm primary logs in at its standby, which then has a record of that site.
    await this.restart(a);
    for (const [load, periodMs] of [
      ['commitEvery10s', 10_000],
      ['commitEvery1s', 1_000],
    ] as const) {
      // Each tenant archives once a minute. The first window must include that batch.
      await this.#commitEvery(periodMs, load === 'commitEvery10s' ? 50_000 : 5_000);
      await measure(load, windowMs / periodMs, () => this.#commitEvery(periodMs, windowMs));
    }
    await scheduler.sleep(70_000);
    await measure('idle', windowMs / 1_000, () => scheduler.sleep(windowMs));
    return {};
  }

  /** The tenants' commits are spread evenly over each period. */
  async #commitEvery(periodMs: number, forMs: number): Promise<void> {
    const commits: Promise<unknown>[] = [];
    for (let round = 0; round < forMs / periodMs; round += 1)
      for (const name of this.names.slice(0, this.#tenants)) {
        commits.push(this.write(this.a, name, 30_000).then(end => must(end, `a commit of ${name}`)));
        await this.scheduler.sleep(periodMs / this.#tenants);
      }
    await Promise.all(commits);
  }

  /** Returns how often each kind of work occurred, by names such as `siteMessage ack`. */
  async #count(run: () => Promise<unknown>): Promise<Map<string, number>> {
    const undos = this.servers.map(({ serving }) => {
      const { clock, disk } = must(serving, 'a server').process;
      const { after } = clock;
      clock.after = (ms, fire) =>
        after(ms, () => {
          this.#seen.push('timer');
          fire();
        });
      // Each save of the durable ends opens its file once. The costs have only the flushes of tenants' files.
      const { open } = disk;
      disk.open = (path, options) => {
        if (path.includes('durable-ends')) this.#seen.push('flush durable-ends');
        return open(path, options);
      };
      return () => [Object.assign(clock, { after }), Object.assign(disk, { open })];
    });
    this.#seen = [];
    const costs = await this.scheduler.costs.during(run);
    for (const undo of undos) undo();
    const names = [
      ...this.#seen,
      // A tenant is inspected once in each cold period. The overview's tests have the budget for that.
      ...costs
        .filter(({ what }) => what !== 'inspection')
        .map(({ kind, what }) => `${writerRequest.test(what) ? 'watermark' : kind} ${what.split(' ')[0]}`),
    ];
    return new Map([...Map.groupBy(names, name => name)].map(([name, { length }]) => [name, length]));
  }

  #report(load: DayLoad, counts: ReadonlyMap<string, number>, units: number): void {
    const sumOf = (kind: WorkKind): number =>
      [...counts].reduce((sum, [name, count]) => (name.split(' ')[0] === kind ? sum + count : sum), 0);
    this.work[load] = Object.fromEntries(workKinds.map(kind => [kind, sumOf(kind) / units])) as Work;
    this.details[load] = [...counts].map(([name, count]) => `${name}: ${count}`).sort();
  }

  #counters(): Patch[] {
    const counting =
      <Parameters extends unknown[]>(kind: WorkKind, what: (...parameters: Parameters) => string | null) =>
      <Value>(real: (...parameters: Parameters) => Value, ...parameters: Parameters): Value => {
        const name = what(...parameters);
        if (name !== null) this.#seen.push(`${kind} ${name}`);
        return real(...parameters);
      };
    const call = counting('call', (_to, op) => op);
    return [
      wrap(
        LogStream.prototype,
        it => it.append,
        function (real, entry) {
          return counting('entry', () => `${entry.kind} in stream ${this.state().stream}`)(real, entry);
        },
      ),
      wrap(
        NodeLinks.prototype,
        it => it.send,
        (real, to, address, ...rest) => {
          const owner = address.tenantId > sysTenantId ? 'user' : 'sys';
          this.#seen.push(address.stream === 0 ? 'heartbeat' : `paxos ${owner}`);
          return real(to, address, ...rest);
        },
      ),
      wrap(NodeLinks.prototype, it => it.request, call),
      wrap(LoneCalls.prototype, it => it.request, call),
      wrap(
        PeerChannel.prototype,
        it => it.send,
        counting('siteMessage', frame => {
          const message = frame.kind === 'carried' ? frame.message : frame;
          if (message.kind === 'link-ping' || message.kind === 'link-heartbeat') return null;
          return message.kind === 'control' ? message.op : message.kind;
        }),
      ),
      wrap(
        WorkerPool.prototype,
        it => it.attach,
        (real, ...listeners) => {
          const channel = real(...listeners);
          let owner = 'user';
          return {
            ask: (...request) => channel.ask(...request),
            release: () => channel.release(),
            send: (kind, request, settler) => {
              // The request that opens or reopens a database names its tenant.
              if ((request.database ?? request).tenantName === 'sys') owner = 'sys';
              this.#seen.push(kind === 'verifyPages' ? 'scrub' : `workerRequest ${kind} of ${owner}`);
              channel.send(kind, request, settler);
            },
          };
        },
      ),
    ];
  }
}
