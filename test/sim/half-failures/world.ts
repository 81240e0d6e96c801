/** In each pair a state begins, an event happens during it, and the state ends. `judge.ts` has the checks. */
import { Violation } from '../clusters/history.ts';
import { Judge } from './judge.ts';

export type Store = 'directory' | 'bucket';

/** A half-failure. The world has one server at each site, and `a` is the primary until the event. */
export interface State {
  readonly name: string;
  /** The only kind of archive that can have the state. Otherwise the states take turns with both. */
  readonly store?: Store;
  /** Whether CI runs some of its pairs. */
  readonly isInCi: boolean;
  /** Whether the state alone may close a tenant, if `status` says so. That of an archive never may. */
  readonly mayClose?: boolean;
  /** Runs before each pair, when both sites are well. Each tenant commits again before `begin`. */
  readonly prepare?: (world: HalfWorld) => Promise<void>;
  /** Both sites must run again when this returns. */
  readonly begin: (world: HalfWorld) => Promise<void> | void;
  /** Removes the cause. The operator of the judge then runs the commands that `status` prints. */
  readonly heal: (world: HalfWorld) => Promise<void> | void;
}

export interface Event {
  readonly name: string;
  /** Whether a tenant may be closed afterwards, if `status` says so: the event is a second fault. */
  readonly mayClose?: boolean;
  /** It may leave a site down or the network cut. Both end with the state. */
  readonly happen: (world: HalfWorld) => Promise<void>;
}

/** Pairs of one state. They share their sites, because setting these up costs more than a pair does. */
export interface Series {
  readonly state: State;
  readonly store: Store;
  readonly events: readonly Event[];
}

export class HalfWorld extends Judge {
  /** A time before the state, in microseconds. Every tenant has committed since. */
  earlier = 0;
  /** The events that have begun. A failure belongs to the last. */
  readonly begun: Event[] = [];
  readonly #series: Series;

  constructor(series: Series, trace?: (line: string) => void, seed = 1) {
    super(seed, trace);
    this.#series = series;
  }

  protected override async play(): Promise<Record<string, number>> {
    const { state, events } = this.#series;
    await this.#setUp();
    for (const event of events) {
      await this.#prepare();
      this.begun.push(event);
      this.tell(`the state begins: ${state.name}`);
      await state.begin(this);
      await this.scheduler.sleep(1_000);
      this.tell(`the event: ${event.name}`);
      await event.happen(this);
      this.count('events during a half-failure');
      await this.checkService(state.mayClose !== true && event.mayClose !== true);
      this.tell('the state ends');
      await state.heal(this);
      this.network.heal();
      for (const site of this.sites.filter(({ isDown }) => isDown)) await this.start(site);
      await this.checkRecovery();
      this.tell('both sites have recovered');
      await (event === events.at(-1) ? this.checkRestore() : this.checkExports());
    }
    return this.counts;
  }

  async #setUp(): Promise<void> {
    const { archive, scheduler } = this;
    const [first, joined] = this.firstAndJoined;
    // If that is site B, the first pair begins with a switchover.
    this.primary = first;
    if (this.#series.store === 'bucket') await scheduler.io(archive.useBucket());
    await this.install(first, archive.location);
    await this.pair();
    for (const name of ['busy', 'idle', 'cold'])
      if (!(await this.signUp(name))) throw new Violation(`setup: ${name} cannot be created`);
    await this.#commitToAll();
    await this.#until('the tenants have standbys and backups', async () => {
      const [primaries, standbys] = [await this.list(first), await this.list(joined)];
      return (
        primaries.every(info => info.archive?.lastBackupTime) &&
        standbys.filter(info => info.standby?.syncStatus === 'NORMAL').length === this.names.length
      );
    });
    this.startClients();
  }

  /** Each pair starts from the same roles and temperatures. */
  async #prepare(): Promise<void> {
    const { a, b } = this;
    this.primary = a;
    if ((await this.list(a)).some(({ role }) => role !== 'PRIMARY')) {
      const { exitCode, output } = await this.type(a, 'switchover --all');
      if (exitCode !== 0) throw new Violation(`no way forward: the roles cannot be changed back: ${output}`);
    }
    await this.#series.state.prepare?.(this);
    this.earlier = this.now;
    await this.scheduler.sleep(10);
    await this.#commitToAll();
    this.hasClients = true;
    await this.#until('one tenant is cold, and log of another is held back', async () => {
      const infos = [...(await this.list(a)), ...(await this.list(b))];
      return (
        infos.every(({ name, cold }) => ['busy', 'idle'].includes(name) !== (cold === true)) &&
        infos.some(info => info.archive?.holdsLogBack && info.archive.archivedLsn !== info.log.endLsn)
      );
    });
  }

  async #commitToAll(): Promise<void> {
    for (const name of this.names) {
      const refusal = await this.insert(this.primary, name);
      if (refusal !== null) throw refusal;
    }
  }

  #until(what: string, isMet: () => Promise<boolean>): Promise<void> {
    return this.eventually(async () => ((await isMet()) ? null : `the setup waits until ${what}`));
  }
}
