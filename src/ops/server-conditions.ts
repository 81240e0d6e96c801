/** Collects what is wrong with the machines of a cluster for `status`, and confirms steps of their clocks. */
import type { SiteFinding } from '../api/site/site-types.ts';
import { catalogue } from '../base/catalogue.ts';
import { isObError, ObError } from '../base/errors.ts';
import { bytesText, secondsText } from '../base/quantities.ts';
import type { NodeId } from '../base/scalars.ts';
import { type HeldStep, othersAgree } from '../base/steady-time.ts';
import { leaderDiskRoomBytes } from '../cluster/limits.ts';
import { type Clock, systemWall, within } from '../platform/clock.ts';
import { Periodic } from '../platform/periodic.ts';
import type { ResourceBudget } from '../platform/resource-budget.ts';
import { housekeepingMs, onTick } from '../platform/tick.ts';
import { replicaCalls } from '../replica/calls.ts';
import { conditionCallMs } from '../replica/limits.ts';
import { type ResponseOf, toServer } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { opsCalls } from './calls.ts';
import { configDifferences } from './catalogue/differences.ts';
import { lowDiskBytes } from './limits.ts';

type Condition = ResponseOf<typeof replicaCalls, 'node.condition'>;

/** Whether each of the servers responds, and runs with this value of a configuration key. */
export async function allConfigure(
  calls: Pick<NodeCalls, 'request'>,
  servers: readonly Server[],
  key: string,
  value: unknown,
): Promise<boolean> {
  const conditions = await conditionsOf(calls, servers);
  return (
    conditions.filter(({ configuration }) => configuration?.compared[key] === value).length === servers.length
  );
}

interface Server {
  readonly nodeId: NodeId;
  readonly address: string;
}

export interface ServerConditionsOptions {
  readonly self: NodeId;
  readonly calls: Pick<NodeCalls, 'request' | 'onRequest'>;
  readonly servers: () => readonly Server[];
  readonly clock: Clock;
  readonly budget?: Pick<ResourceBudget, 'shortage'> | undefined;
  readonly freeBytes?: () => Promise<number>;
  readonly configuration: NonNullable<Condition['configuration']>;
  readonly onFatal: (error: unknown) => void;
}

export class ServerConditions {
  readonly #comparison: Periodic;
  readonly #options: ServerConditionsOptions;

  constructor(options: ServerConditionsOptions) {
    const { calls, clock, onFatal } = options;
    this.#options = options;
    this.#comparison = new Periodic(onTick(clock), housekeepingMs, () => this.#compare(), onFatal);
    replicaCalls.serve(calls, {
      'node.condition': async () => ({
        wall: clock.wall(),
        step: clock.steady?.time().step ?? null,
        shortage: options.budget?.shortage ?? null,
        freeBytes: await this.#freeBytes(),
        configuration: {
          compared: options.configuration.compared,
          unapplied: options.configuration.unapplied,
        },
      }),
    });
    opsCalls.serve(calls, { 'node.accept-clock': () => clock.steady?.confirm() });
  }

  /**
   * When the system clock jumps (a step), the server keeps its old time until the step is confirmed or has
   * lasted long enough. This starts a periodic check that confirms a step if the other servers' clocks agree
   * with the new time.
   */
  start(): void {
    if (this.#options.clock.steady !== undefined) this.#comparison.start();
  }

  stop(): void {
    this.#comparison.stop();
  }

  async findings(): Promise<SiteFinding[]> {
    const servers = this.#options.servers();
    return (await this.#ask(servers)).flatMap(({ address, step, shortage, freeBytes = lowDiskBytes }) => {
      const name = servers.length > 1 ? ` ${address}` : '';
      return [
        ...(freeBytes < leaderDiskRoomBytes ? [fullDiskFinding(name, freeBytes)] : []),
        ...(step === null ? [] : [stepFinding(name, step)]),
        ...(shortage === null ? [] : [shortageFinding(name, shortage)]),
      ];
    });
  }

  /** The servers whose disk is filling up, or whose configuration is not in force or differs. */
  async advice(): Promise<SiteFinding[]> {
    const servers = this.#options.servers();
    const advice: SiteFinding[] = [];
    for (const { address, configuration, freeBytes = lowDiskBytes } of await this.#ask(servers)) {
      const subject = servers.length > 1 ? `server ${address}` : 'server';
      const keys = configDifferences(configuration?.compared, this.#options.configuration.compared);
      if (freeBytes >= leaderDiskRoomBytes && freeBytes < lowDiskBytes)
        advice.push(diskFinding(subject, freeBytes));
      if (configuration?.unapplied)
        advice.push({
          subject,
          problem: `its changed configuration is not in force: ${configuration.unapplied}`,
          nextStep: 'Check the file with obstandby doctor, and restart that server.',
        });
      if (keys !== '')
        advice.push({
          subject,
          problem: `its configuration differs in ${keys}, and the values of the current leader apply`,
          nextStep: 'Give all servers of this site the same values, and restart them one at a time.',
        });
    }
    return advice;
  }

  /** Confirms the system clock of the server with that address, or of this one. */
  async acceptClock(address: string | null): Promise<void> {
    const { self, servers, calls } = this.#options;
    const node = address === null ? self : servers().find(server => server.address === address)?.nodeId;
    if (node === undefined) throw new ObError('OBS_CLUSTER_NO_SUCH_SERVER', { address });
    await opsCalls.ask(toServer(calls, node), 'node.accept-clock', {});
  }

  async #freeBytes(): Promise<number | undefined> {
    const { clock, freeBytes } = this.#options;
    // A disk that fails or hangs is reported by the logs that write to it.
    const reading = freeBytes?.().catch(() => undefined);
    return reading && within(clock, conditionCallMs / 2, reading);
  }

  async #compare(): Promise<void> {
    const { clock, self, servers } = this.#options;
    if (!clock.steady?.time().step) return;
    const others = await this.#ask(servers().filter(({ nodeId }) => nodeId !== self));
    const timesMs = others.map(({ wall }) => wall / 1_000);
    if (othersAgree(systemWall(clock) / 1_000, timesMs, servers().length)) await clock.steady.confirm();
  }

  #ask(servers: readonly Server[]): Promise<(Server & Condition)[]> {
    return conditionsOf(this.#options.calls, servers);
  }
}

/** Leaves out the servers that are down. */
async function conditionsOf(
  calls: Pick<NodeCalls, 'request'>,
  servers: readonly Server[],
): Promise<(Server & Condition)[]> {
  const responses = servers.map(async server => {
    try {
      return [
        { ...server, ...(await replicaCalls.ask(toServer(calls, server.nodeId), 'node.condition', {})) },
      ];
    } catch (error) {
      if (isObError(error)) return [];
      throw error;
    }
  });
  return (await Promise.all(responses)).flat();
}

const stepFinding = (name: string, { ms, acceptedInMs }: HeldStep): SiteFinding => ({
  subject: `server${name}`,
  problem:
    `its system clock jumped ${secondsText(Math.abs(ms) / 1_000)} ${ms > 0 ? 'forward' : 'back'}, and the ` +
    `server keeps its own time for another ${secondsText(acceptedInMs / 1_000)}`,
  nextStep: `If the system clock is wrong, correct it. If it is right: obstandby cluster accept-clock${name}`,
});

const diskStep =
  'Free some space or enlarge the disk. Log is kept for a standby or an archive that is behind: bring it back, or run obstandby standby forget for a standby that is gone.';

const diskFinding = (subject: string, freeBytes: number): SiteFinding => ({
  subject,
  problem: `its disk has only ${bytesText(freeBytes)} free; below 1 GiB, adoptions and restore tests are refused`,
  nextStep: diskStep,
});

/**
 * A full disk can fail a write to a database file or a temporary file. The tenant's own status does not show
 * such a failure, so the full disk is reported for the server.
 */
const fullDiskFinding = (name: string, freeBytes: number): SiteFinding => ({
  subject: `server${name}`,
  problem: `its disk is full, with ${bytesText(freeBytes)} free`,
  nextStep: diskStep,
  cause: 'disk',
});

const shortageFinding = (name: string, lack: string): SiteFinding => ({
  subject: `server${name}`,
  problem: `it refuses work, because it is short of ${lack}`,
  nextStep: catalogue.OBS_SERVER_EXHAUSTED.hint,
  cause: 'exhausted',
});
