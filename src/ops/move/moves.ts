/**
 * Runs the moves of tenants to and from other pairs, while this server leads the root service. They are
 * stored with the site's state, so the next leader continues them. A site without any runs no timer.
 */
import type { MoveOperations, MoveOptions } from '../../api/site/move-operations.ts';
import type { SiteFinding } from '../../api/site/site-types.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { ObError } from '../../base/errors.ts';
import { transitionMs } from '../../base/limits.ts';
import { BackgroundWork } from '../../platform/background-work.ts';
import { sleep } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { type Copy, fateOf, isUnconfirmed, movedAway, tenantOf } from '../catalogue/entries.ts';
import { userOf } from '../site/pairing/credential.ts';
import { Arrivals } from './arrivals.ts';
import { Departures } from './departures.ts';
import { movePollMs, moveRetryPause, movesMax, moveStallMs } from './limits.ts';
import { moveRequest } from './messages.ts';
import {
  allowsRoleChange,
  type ArrivalReport,
  type Departure,
  type Move,
  moveOrders,
  opensTenant,
} from './move-core.ts';
import {
  amendMove,
  type Course,
  departurePhases,
  forgetMove,
  type MovePorts,
  moveRefused,
  setArriving,
} from './ports.ts';

/** What the credential of a move allows. `tenant` is null once it opens only `sys`. */
export interface MoveAccess {
  readonly secret: string;
  readonly tenant: string | null;
  readonly changesRoles: boolean;
}

export class Moves {
  readonly arrivals: Arrivals;
  readonly operations: MoveOperations = {
    moveTenant: (name, options, progress = () => {}) => this.#command(name, options, progress),
  };
  readonly #ports: MovePorts;
  readonly #departures: Departures;
  readonly #work: BackgroundWork;
  readonly #ticks: Periodic;
  readonly #courses = new Map<string, Course>();
  /** The moves that wait for a request, by id. */
  readonly #resting = new Set<string>();
  #isStopped = false;

  constructor(ports: MovePorts) {
    this.#ports = ports;
    this.arrivals = new Arrivals(ports);
    this.#departures = new Departures(ports);
    this.#work = new BackgroundWork(ports, {
      subject: 'moves',
      what: 'move a tenant',
      pause: moveRetryPause,
    });
    this.#ticks = new Periodic(ports.clock, movePollMs, () => this.#tick());
    for (const move of this.#moves)
      if (move.kind === 'arrival' && move.stage !== 'invited') setArriving(ports, move, true);
    if (this.#moves.length > 0) this.#ticks.start();
  }

  stop(): void {
    this.#isStopped = true;
    this.#ticks.stop();
  }

  get findings(): SiteFinding[] {
    return this.#moves.flatMap(move => {
      const { name: subject, site, kind, stage } = move;
      if (this.#isStranded(move))
        return {
          subject,
          problem: `its move was rolled back, and ${site}, which does not respond, may still have a copy`,
          nextStep: `Start ${site} again, which then deletes it. If that site is lost: obstandby tenant move ${subject} --cancel`,
        };
      if (
        kind === 'arrival' &&
        this.#isUnheard(move) &&
        stage !== 'opened' &&
        this.#ports.store.arriving.has(move.incarnation)
      )
        return {
          subject,
          problem: `it was being moved here from ${site}, which has fallen silent`,
          nextStep: `If that site is lost, and its pair serves the tenant: obstandby tenant drop ${subject} --force`,
        };
      if (!this.#isStalled(move)) return [];
      const { message: problem, hint: nextStep } = this.#unfinished(move);
      return { subject, problem, nextStep };
    });
  }

  /** The tenants whose moves are going well. The old site's partner knows of one only from the catalogue. */
  get moving(): string[] {
    const { store, clock } = this.#ports;
    const isRunning = (move: Move): boolean =>
      move.why === null &&
      !['invited', 'cancelled', 'ending'].includes(move.stage) &&
      clock.now() - this.#courseOf(move).heardAt < transitionMs &&
      !this.#work.failures.has(move.id) &&
      !this.#isStalled(move);
    const own = new Set(this.#moves.map(({ incarnation }) => incarnation));
    const leaving = store.copies.filter(copy => {
      const entry = store.entry(copy.incarnation);
      const record = tenantOf(entry);
      if (record?.movedTo === undefined || isUnconfirmed(entry) || own.has(copy.incarnation)) return false;
      // Only an operator can remove a copy that outlasts the move.
      return record.drop === null || fateOf(copy, record) === 'remove';
    });
    return [...this.#moves.filter(isRunning), ...leaving].map(({ name }) => name);
  }

  accessOf(user: string): MoveAccess | undefined {
    const move = this.#moves.find(({ secret }) => userOf(secret) === user);
    if (move === undefined) return undefined;
    const isOther = ({ name, incarnation }: Copy): boolean =>
      name === move.name && incarnation !== move.incarnation;
    const tenant = opensTenant(move) && !this.#ports.store.copies.some(isOther) ? move.name : null;
    return { secret: move.secret, tenant, changesRoles: allowsRoleChange(move) };
  }

  /** Serves the old site of a move. A paired site's request only shows that this release knows moves. */
  async serve(user: string, body: unknown): Promise<ArrivalReport | null> {
    const isOwn = ({ secret }: { secret: string | null }): boolean =>
      secret !== null && userOf(secret) === user;
    if (this.#ports.site().pairings.some(isOwn)) return null;
    const [move, request] = [this.#moves.find(isOwn), moveRequest.safeParse(body).data];
    if (move?.kind !== 'arrival' || request === undefined)
      throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'the request is malformed, or its move has ended' });
    const course = this.#courseOf(move);
    course.heardAt = this.#ports.clock.now();
    course.settings = request.settings ?? course.settings;
    await amendMove(this.#ports, move, ({ stage, order }) => ({
      stage: stage === 'invited' ? 'copying' : stage,
      order: moveOrders.indexOf(request.order) > moveOrders.indexOf(order) ? request.order : order,
    }));
    this.#wake(move);
    const detail = move.stage === 'cancelled' ? move.why : null;
    const isSecuring = move.stage === 'opened' && course.isSecuring && !this.#work.failures.has(move.id);
    return { stage: move.stage, detail: detail ?? this.#detailOf(move), isSecuring };
  }

  async #command(
    name: string,
    { secret, cancel }: MoveOptions,
    progress: Progress,
  ): Promise<{ site: string }> {
    const { store, clock } = this.#ports;
    let move = this.#moves.find(
      (each): each is Departure => each.kind === 'departure' && each.name === name && each.stage !== 'ending',
    );
    if (move === undefined) {
      const stranded = this.#moves.find(each => each.name === name && this.#isStranded(each));
      if (cancel && stranded !== undefined) {
        await forgetMove(this.#ports, stranded);
        throw new ObError('OBS_MOVE_ROLLED_BACK', { tenant: name, site: stranded.site, why: stranded.why });
      }
      await store.update();
      const site = store.copies.some(copy => copy.name === name)
        ? undefined
        : movedAway(store.entries, name)?.movedTo;
      if (site !== undefined) return { site };
      if (secret === null || cancel)
        throw moveRefused(
          name,
          'no move of it is in progress',
          `To begin one, run obstandby invite tenant ${name} at the other pair, and pass the result with --invitation-file`,
        );
      move = await this.#departures.begin(name, secret);
      progress({ step: `begin the move to ${move.site}`, site: '', state: 'done', detail: '', ms: 0 });
    }
    const course = this.#courseOf(move);
    if (cancel)
      await amendMove(this.#ports, move, ({ why }) => ({ why: why ?? 'an operator has cancelled it' }));
    this.#wake(move);
    const startedAt = clock.now();
    let reported = { phase: 0, since: startedAt, detail: '' };
    for (; ; await sleep(clock, movePollMs)) {
      const now = clock.now();
      const phase = course.outcome === null ? departurePhases.length : (course.phase ?? 0);
      for (const step of departurePhases.slice(reported.phase, phase)) {
        progress({ step, site: '', state: 'done', detail: '', ms: now - reported.since });
        reported = { phase, since: now, detail: '' };
      }
      if (course.outcome !== undefined) break;
      if (this.#isStopped || (now - startedAt >= moveStallMs && this.#isStalled(move)))
        throw this.#unfinished(move);
      const [step = '', detail] = [departurePhases[phase], this.#detailOf(move)];
      if (detail !== reported.detail)
        progress({ step, site: '', state: 'running', detail, ms: now - reported.since });
      reported.detail = detail;
    }
    if (course.outcome === null) return { site: move.site };
    throw new ObError('OBS_MOVE_ROLLED_BACK', { tenant: name, site: move.site, why: course.outcome });
  }

  get #moves(): readonly Move[] {
    return this.#ports.siteStore.state.moves ?? [];
  }

  #courseOf({ id }: Move): Course {
    const now = this.#ports.clock.now();
    return this.#courses.getOrInsert(id, { detail: '', changedAt: now, heardAt: now, failedCopies: 0 });
  }

  #detailOf(move: Move): string {
    return this.#work.failures.get(move.id)?.error.message ?? this.#courseOf(move).detail;
  }

  #isUnheard(move: Move): boolean {
    return this.#ports.clock.now() - this.#courseOf(move).heardAt >= moveStallMs;
  }

  /** The move was rolled back, and the new site cannot be told to delete its copy. */
  #isStranded(move: Move): boolean {
    return move.stage === 'ending' && move.why !== null && this.#isUnheard(move);
  }

  #isStalled(move: Move): boolean {
    if (move.kind !== 'departure' || move.stage === 'ending') return false;
    const { changedAt } = this.#courseOf(move);
    return this.#ports.clock.now() - changedAt >= moveStallMs;
  }

  #unfinished(move: Move): ObError {
    const { name: tenant, site } = move;
    return new ObError('OBS_MOVE_UNFINISHED', { tenant, site, detail: this.#detailOf(move) });
  }

  #wake({ id }: Move): void {
    this.#resting.delete(id);
    if (!this.#isStopped) this.#ticks.start().wake();
  }

  #tick(): number | null {
    const ids = new Set(this.#moves.map(({ id }) => id));
    this.#work.retain(id => ids.has(id));
    for (const known of [this.#courses, this.#resting])
      for (const id of known.keys()) if (!ids.has(id)) known.delete(id);
    const active = ids.difference(this.#resting);
    this.#work.runDue(active.values(), movesMax, id => () => this.#advance(id)).catch(this.#ports.onFatal);
    return active.size > 0 ? movePollMs : null;
  }

  async #advance(id: string): Promise<void> {
    const current = (): Move | undefined => this.#moves.find(each => each.id === id);
    for (let move = current(); move !== undefined && !this.#isStopped; move = current()) {
      const course = this.#courseOf(move);
      const pace =
        move.kind === 'arrival'
          ? await this.arrivals.advance(move, course)
          : await this.#departures.advance(move, course);
      if (typeof pace === 'object') {
        if (pace.waitsFor !== course.detail) course.changedAt = this.#ports.clock.now();
        course.detail = pace.waitsFor;
        return;
      }
      // An order may have arrived during the step.
      if (pace === 'rest' && JSON.stringify(current()) === JSON.stringify(move))
        return void this.#resting.add(id);
    }
  }
}
