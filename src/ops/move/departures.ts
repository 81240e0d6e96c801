/** The old site of a move: checks that the tenant can leave, and performs the steps of `move-core.ts`. */
import { awakeStatus } from '../../api/status/awake-status.ts';
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import { failureOf, isSurvivable, ObError } from '../../base/errors.ts';
import { within } from '../../platform/clock.ts';
import { currentPin } from '../../platform/pinned-tls.ts';
import { primarySiteText } from '../../role/row.ts';
import { withoutExpiry } from '../../base/token-expiry.ts';
import { planDestination, settingOf } from '../catalogue/destination-core.ts';
import {
  type Copy,
  droppedRecord,
  type Entry,
  primaryNameOf,
  tenantOf,
  withoutMove,
} from '../catalogue/entries.ts';
import { publishWaitMs } from '../catalogue/limits.ts';
import { signUpScopeOf } from '../sign-up.ts';
import { userOf } from '../site/pairing/credential.ts';
import { type Invitation, parseInvitation } from '../site/pairing/invitation-text.ts';
import { policyMoveLagBytesMax } from '../site/limits.ts';
import { moveEndingMs, moveSilenceMs } from './limits.ts';
import { moveGrant, type MoveOffer, moveReport, type MoveRequest } from './messages.ts';
import {
  type ArrivalReport,
  type Departure,
  type DepartureStep,
  type DepartureView,
  nextOfDeparture,
} from './move-core.ts';
import {
  amendMove,
  type Course,
  forgetMove,
  isFollowed,
  type MovePorts,
  moveRefused,
  type Pace,
  withMove,
} from './ports.ts';

interface Obstacle {
  readonly why: string;
  readonly next: string;
}

export class Departures {
  readonly #ports: MovePorts;

  constructor(ports: MovePorts) {
    this.#ports = ports;
  }

  /** Throws OBS_MOVE_REFUSED and OBS_INVITATION_*. A refusal by either site leaves the invitation open. */
  async begin(name: string, text: string): Promise<Departure> {
    const { siteStore, pin } = this.#ports;
    const invitation = parseInvitation(text);
    const { id, kind, site, invitee, addresses: from } = invitation;
    const invite = `Run obstandby invite tenant ${name} at a site of the other pair`;
    if (kind !== 'tenant' || invitee !== name)
      throw moveRefused(name, `the invitation is for the ${kind} ${invitee}`, invite);
    if (currentPin(invitation.pin) === pin())
      throw moveRefused(name, 'this site issued the invitation', invite);
    const offer = await this.#offer(name);
    const grant = moveGrant.safeParse(await this.redeem(invitation, offer)).data;
    if (grant === undefined) throw malformed(from);
    const { incarnation, epoch } = offer;
    const terms = { id, name, incarnation, epoch, site, from, ...grant };
    const move: Departure = { kind: 'departure', ...terms, stage: 'moving', isOrdered: false, why: null };
    await siteStore.update(state => withMove(state, move));
    return move;
  }

  redeem(invitation: Invitation, offer: MoveOffer): Promise<unknown> {
    return this.#ports.redeem(invitation, offer);
  }

  async #offer(name: string): Promise<MoveOffer> {
    const { store, operations, catalogue, siteId, siteName, advertise, ask } = this.#ports;
    const refused = (why: string, next: string): ObError => moveRefused(name, why, next);
    if (name === 'sys') throw refused('it belongs to its site', 'Name another tenant');
    await this.#ports.root().tenants.wake(name, 'followed');
    const info = await operations.tenant(name);
    await catalogue.sites.meet();
    const copy = store.copiesOf(info.incarnation).find(each => each.name === name);
    const entry = store.entry(info.incarnation);
    const record = tenantOf(entry);
    if (copy?.isPrimary !== true || entry?.isHeld !== true || record === undefined)
      throw refused(
        'it is not primary here',
        `Run the command at ${primarySiteText(primaryNameOf(store, entry, siteId))}`,
      );
    if (copy.isChangingRole || info.writesRefused !== null)
      throw refused('it is closed, or in a role change', `See obstandby status ${name}`);
    const obstacle = await this.#obstacleOf(copy, null);
    if (obstacle !== null) throw refused(obstacle.why, obstacle.next);
    for (const { site, from, secret } of catalogue.sites.pairings) {
      const error = from === null || secret === null ? null : await failureOf(ask({ from, secret }, {}));
      // Until 0.10: a site of 0.8 refuses the request. It would not hold its standby back.
      if (error?.code === 'OBS_PEER_BAD_REQUEST')
        throw refused(`the paired site ${site} runs an earlier release`, 'Upgrade it first');
      if (error !== null)
        throw refused(`the paired site ${site} does not respond (${error.message})`, 'Start it first');
    }
    const from = advertise();
    if (from === null) throw new ObError('OBS_SERVER_STARTING');
    const { incarnation, epoch, archives, protection } = record;
    const isProtected = protection !== null && protection.mode !== 'maximum-performance';
    const archive = settingOf(record)?.location ?? null;
    return { name, incarnation, epoch, site: siteName, siteId, from, archives, archive, isProtected };
  }

  /** What ties the primary to this pair. `target` is the id of the new site, once that has its standby. */
  async #obstacleOf({ id, name, incarnation, group }: Copy, target: string | null): Promise<Obstacle | null> {
    const { store, catalogue, followers } = this.#ports;
    if (group !== null)
      return { why: `it is a member of the group ${group}`, next: 'Remove it from the group first' };
    const token = store.entries.find(each => templateOf(each) === name)?.record;
    if (token?.kind === 'token')
      return {
        why: `it is the template of the sign-up token ${token.name}`,
        next: 'Give the other pair a template of its own, or revoke the token',
      };
    if (this.#hasOwnArchive(store.entry(incarnation)))
      return {
        why: 'its archive is stopped, or has a location or options of its own',
        next: "Archive it to the site's default first, without options",
      };
    const stranger = (await followers(id)).find(
      ({ site }) => site !== target && !catalogue.sites.isPaired(site),
    );
    if (stranger === undefined) return null;
    return {
      why: `it has a standby at ${stranger.address}, which is not paired and would not learn of the move`,
      next: `Drop that standby, and run obstandby standby forget ${name} --site ${stranger.site}`,
    };
  }

  /** The new pair gives the tenant its default archive, which would silently replace such a setting. */
  #hasOwnArchive(entry: Entry | undefined): boolean {
    const record = tenantOf(entry);
    const setting = record === undefined ? null : settingOf(record);
    if (entry === undefined || setting === null) return false;
    const { dest, defaultLocation } = entry;
    const isOwn = planDestination(this.#ports.site(), setting, null, setting.location)?.isOwn === true;
    return setting.isStopped || setting.options !== '' || (isOwn && dest?.location !== defaultLocation);
  }

  async advance(move: Departure, course: Course): Promise<Pace> {
    if (move.stage === 'ending') return this.#end(move, course);
    const view = await this.#look(move, course);
    course.phase = Math.max(course.phase ?? 0, phaseOf(move, view));
    const step = this.decide(move, view);
    if (step.kind === 'wait') return { waitsFor: step.detail };
    await this.perform(move, step);
    if (step.kind === 'finish') course.outcome = step.why;
    return 'again';
  }

  decide(move: Departure, view: DepartureView): DepartureStep {
    return nextOfDeparture(move, view);
  }

  async perform(move: Departure, step: Exclude<DepartureStep, { kind: 'wait' }>): Promise<void> {
    const { store, operations, catalogue, clock, logger, disconnect } = this.#ports;
    const { name, site, siteId, incarnation } = move;
    const amend = (change: Partial<Departure>): Promise<void> => amendMove(this.#ports, move, () => change);
    switch (step.kind) {
      case 'mark': {
        const mark = { movedTo: site, moveTarget: siteId };
        await this.#record(move, record => ({ ...record, ...mark, version: record.version + 1 }));
        const location = archiveOf(store.copiesOf(incarnation).find(each => each.name === name));
        await Promise.all([
          catalogue.sites.deliver([incarnation], publishWaitMs),
          location && within(clock, publishWaitMs, catalogue.archives.sendTo(location)),
        ]);
        return;
      }
      case 'order':
        return amend({ isOrdered: true });
      case 'release': {
        const drop = { isArchived: true, withStandbys: true, data: 'retained' } as const;
        await this.#record(move, record => ({ ...droppedRecord(record, drop, clock.wall()), movedTo: site }));
        return catalogue.sites.deliver([incarnation], publishWaitMs);
      }
      case 'withdraw':
        return amend({ stage: 'withdrawing', why: step.why });
      case 'cut off':
        await disconnect(userOf(move.secret));
        return operations.forgetFollower(name, siteId);
      case 'continue':
        return amend({ stage: 'moving' });
      case 'finish':
        await this.#record(move, record =>
          record.movedTo === undefined ? record : { ...withoutMove(record), version: record.version + 1 },
        );
        await amend({ stage: 'ending', why: step.why });
        if (step.why === null)
          return logger.info({ tenant: name, site }, 'a tenant has moved to another pair');
        return logger.warn({ tenant: name, site, why: step.why }, 'the move of a tenant was rolled back');
    }
  }

  /** Changes the tenant's record, unless the tenant has ended or this pair has opened it again. */
  #record({ incarnation, epoch }: Departure, change: (record: TenantRecord) => TenantRecord): Promise<void> {
    return this.#ports.store.amend(incarnation, entry => {
      const record = tenantOf(entry);
      return record?.drop === null && record.epoch === epoch ? { record: change(record) } : {};
    });
  }

  async #look(move: Departure, course: Course): Promise<DepartureView> {
    const { store, catalogue, operations, clock } = this.#ports;
    const { name, incarnation, epoch, site, siteId, isOrdered } = move;
    let report: ArrivalReport | null = null;
    let silence: string | null = null;
    await store.update();
    try {
      const { jobs = [], parameters = {} } = tenantOf(store.entry(incarnation)) ?? {};
      const settings = { jobs, parameters };
      if (move.stage === 'moving')
        report = await this.#ask(move, isOrdered ? { order: 'switch', settings } : { order: 'copy' });
      course.heardAt = clock.now();
      if (report?.isSecuring === true) course.changedAt = course.heardAt;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (clock.now() - course.heardAt >= moveSilenceMs)
        silence = `${site} does not respond: ${error.message}`;
    }
    const isNext = report?.stage === 'copied' && !isOrdered;
    const info =
      isNext && store.copiesOf(incarnation).length > 0 ? await awakeStatus(operations, name) : null;
    const follower = info?.followers.find(each => each.site === siteId && each.connected);
    const followed = await isFollowed(this.#ports, move);
    await store.update();
    const record = tenantOf(store.entry(incarnation));
    const copy = store.copiesOf(incarnation).find(each => each.name === name);
    const isMarked = record?.movedTo !== undefined && record.epoch === epoch;
    const isServing = copy?.isPrimary === true && copy.epoch === epoch && !copy.isChangingRole;
    // An operator may already have erased what the tenant has left here.
    const hasLeft = record === undefined ? report?.stage === 'secured' : isMarked && record.drop !== null;
    const { sites, archives } = catalogue;
    const uninformed = sites.pairings.flatMap(each =>
      sites.hasApplied(each.site, incarnation) ? [] : each.site,
    );
    // A restore of this site knows of the move only from the archive.
    const unwritten = archives.lacking([incarnation]).find(location => location === archiveOf(copy));
    let obstacle: string | null = null;
    if (isNext && isServing) {
      // Waiting for an archive that fails would keep the paired sites from failing over.
      const failure =
        isMarked && unwritten !== undefined ? archives.writes.failures.get(unwritten) : undefined;
      obstacle = failure
        ? `its archive cannot be written: ${failure.error.message}`
        : ((await this.#obstacleOf(copy, siteId))?.why ?? null);
    }
    return {
      report,
      silence,
      isServing,
      isRetaken: !hasLeft && (record?.drop !== null || record.epoch > epoch),
      isMarked,
      hasLeft,
      uninformed: unwritten === undefined ? uninformed : [...uninformed, 'its archive'],
      obstacle,
      copy: copy === undefined ? 'none' : copy.isFenced ? 'fenced' : 'present',
      isFollowed: followed,
      isCaughtUp: (info?.log.endLsn ?? 0) - (follower?.ackedLsn ?? -Infinity) <= policyMoveLagBytesMax,
    };
  }

  async #ask({ from, secret }: Departure, request: MoveRequest): Promise<ArrivalReport> {
    const report = moveReport.safeParse(await this.#ports.ask({ from, secret }, request)).data;
    if (report === undefined) throw malformed(from);
    return report;
  }

  async #end(move: Departure, course: Course): Promise<Pace> {
    const error = await failureOf(this.#ask(move, { order: 'end' }));
    // A site that has forgotten the move refuses the login, or on an older connection the request.
    const isTold =
      error === null || error.code === 'OBS_SITE_CREDENTIAL_REFUSED' || error.code === 'OBS_PEER_BAD_REQUEST';
    // After a rollback, the move is this site's only record of the copy there, which an erasure must find.
    const isNeeded = move.why !== null || this.#ports.clock.now() - course.heardAt < moveEndingMs;
    if (!isTold && isNeeded) throw error;
    await forgetMove(this.#ports, move);
    return 'rest';
  }
}

function phaseOf({ isOrdered }: Departure, { report, hasLeft }: DepartureView): number {
  if (hasLeft) return 3;
  return report?.stage === 'opened' || report?.stage === 'secured' ? 2 : Number(isOrdered);
}

const archiveOf = (copy: Copy | undefined): string | undefined =>
  copy?.dest?.enabled === true ? copy.dest.location : undefined;

const malformed = (address: string): ObError =>
  new ObError('OBS_PEER_PROTOCOL', { address, what: 'a malformed response about a move' });

const templateOf = ({ record }: Entry): string | undefined =>
  record.kind === 'token' && !record.isRevoked
    ? signUpScopeOf(withoutExpiry(record.hash))?.template
    : undefined;
