/** The new site of a move: checks that the tenant fits, and performs the steps of `move-core.ts`. */
import { awakeStatus } from '../../api/status/awake-status.ts';
import { matchesGlob } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { listBaseBackups } from '../../archive/backup/base-backup.ts';
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import { isEncrypted, publicLocation } from '../../archive/store/location.ts';
import { failureOf, type ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import { defaultAfter } from '../catalogue/destination-core.ts';
import { type Copy, endedIn, tenantOf } from '../catalogue/entries.ts';
import { applyJobs, applyParameters } from '../catalogue/settings.ts';
import { newCredential } from '../site/pairing/credential.ts';
import { policyMoveLagBytesMax } from '../site/limits.ts';
import { hasBackup, sourceOf } from '../site/reconcile/reconcile-core.ts';
import { issuedPairing, type Pairing } from '../site/site-store.ts';
import { withoutThirdSites } from '../site/pairing/third-site-core.ts';
import { copyAttemptsMax } from './limits.ts';
import type { MoveOffer } from './messages.ts';
import {
  type Arrival,
  type ArrivalStep,
  type ArrivalView,
  nextOfArrival,
  type Safeguards,
} from './move-core.ts';
import {
  amendMove,
  type Course,
  forgetMove,
  isFollowed,
  type MovePorts,
  moveRefused,
  type Pace,
  setArriving,
} from './ports.ts';

export class Arrivals {
  readonly #ports: MovePorts;

  constructor(ports: MovePorts) {
    this.#ports = ports;
  }

  /** The move to store with the use of invitation `id`. `pin` is the old site's. Throws OBS_MOVE_REFUSED. */
  async admit(id: string, offer: MoveOffer, pin: string): Promise<Arrival> {
    const { store, root, site: state, catalogue, siteId: own, siteName: here, random } = this.#ports;
    const { name, incarnation, epoch, site, siteId, from, archives, archive, isProtected } = offer;
    const refused = (why: string, next: string): ObError => moveRefused(name, why, next);
    await catalogue.sites.meet();
    if (siteId === own || catalogue.sites.isPaired(siteId))
      throw refused(`${site} and ${here} are paired`, `Run obstandby switchover ${name} at ${here}`);
    // A tenant may return to a pair that it has left.
    const accepts = (owner: TenantRecord): boolean =>
      owner.incarnation === incarnation && owner.drop !== null;
    const taken = await failureOf(catalogue.names.claim(name, { accepts, isArrival: true }));
    if (taken !== null && taken.code !== 'OBS_SERVER_TENANT_EXISTS') throw taken;
    if (
      taken !== null ||
      root().rootState.named(name) !== undefined ||
      store.copiesOf(incarnation).length > 0
    )
      throw refused(`the pair of ${here} has a tenant of this name, or a copy of it`, 'Drop that one first');
    if (store.entry(incarnation)?.cleanup !== undefined)
      throw refused(`${here} is still erasing its earlier data`, `See obstandby status at ${here}`);
    const [partner] = this.#partners(name);
    if (isProtected && partner === undefined)
      throw refused(
        `its commits wait for a standby, and ${here} has no standby site`,
        'Invite one there first',
      );
    const target = defaultAfter(state(), partner?.site);
    const setDefault = `Run obstandby archive default at ${here}`;
    if (target === null && archive !== null) throw refused(`${here} has no default archive`, setDefault);
    if (target !== null && archives.map(placeOf).includes(placeOf(target)))
      throw refused(
        `both pairs archive to ${publicLocation(target)}, so erasing the old backups would erase the new`,
        'Give each pair a location of its own',
      );
    if (target !== null && archive !== null && isEncrypted(archive) && !isEncrypted(target))
      throw refused(`its archive is encrypted, and that of ${here} is not`, `${setDefault}, with a key`);
    const secret = newCredential(random, { id, pins: [this.#ports.pin(), pin] });
    const terms = { id, name, incarnation, epoch, site, siteId, from, secret };
    return {
      kind: 'arrival',
      ...terms,
      stage: 'invited',
      order: 'copy',
      why: null,
      needs: this.#safeguards(name),
    };
  }

  #safeguards(name: string): Safeguards {
    const [partner] = this.#partners(name);
    return {
      standby: partner !== undefined,
      archive: defaultAfter(this.#ports.site(), partner?.site) !== null,
    };
  }

  /** The paired sites that will keep a standby of the tenant. If any has a policy, only those count. */
  #partners(name: string): Pairing[] {
    const { pairings, handovers } = this.#ports.catalogue.sites;
    const all = withoutThirdSites(pairings).filter(
      ({ site, pattern, isFollower, isMutual }) =>
        matchesGlob(pattern, name) &&
        (!isFollower ||
          isMutual === true ||
          handovers.tenantsFrom.has(site) ||
          handovers.tenantsTo.has(site)),
    );
    const protecting = all.filter(({ protection }) => protection !== undefined);
    return protecting.length > 0 ? protecting : all;
  }

  async advance(move: Arrival, course: Course): Promise<Pace> {
    const step = this.decide(move, await this.#look(move, course));
    if (step.kind === 'wait') return { waitsFor: step.detail };
    return this.perform(move, step, course);
  }

  decide(move: Arrival, view: ArrivalView): ArrivalStep {
    return nextOfArrival(move, view);
  }

  async perform(move: Arrival, step: Exclude<ArrivalStep, { kind: 'wait' }>, course: Course): Promise<Pace> {
    const { store, operations } = this.#ports;
    const { name } = move;
    const amend = (change: Partial<Arrival>): Promise<void> => amendMove(this.#ports, move, () => change);
    const copy = this.#copyOf(move);
    switch (step.kind) {
      case 'rest':
        return 'rest';
      case 'enter':
        await amend({ stage: step.stage, why: step.why ?? null });
        break;
      case 'copy': {
        const source = sourceOf({ ...issuedPairing(move.site, move.secret), from: move.from }, name);
        const copying = operations.createStandbyTenant({ name, source, ifNotExists: false }, ({ detail }) => {
          course.detail = detail;
        });
        const error = await failureOf(copying);
        if (error === null) break;
        if (++course.failedCopies < copyAttemptsMax) throw error;
        await amend({ stage: 'cancelled', why: `the copy has failed: ${error.message}` });
        break;
      }
      case 'switch': {
        // After a restart, the settings come again with the next request.
        if (copy === undefined || course.settings === undefined) return { waitsFor: 'its settings' };
        await applyParameters(this.#ports, copy.id, course.settings);
        const [note] = await applyJobs(this.#ports, copy, course.settings.jobs);
        await amend(note === undefined ? { stage: 'switching' } : { stage: 'cancelled', why: note });
        if (note !== undefined) break;
        await store.mark(copy, null);
        const error = await failureOf(operations.switchover(name, { planOnly: false }, () => {}));
        if (error !== null) await amend({ why: `the switchover has failed: ${error.message}` });
        break;
      }
      case 'detach': {
        const { followers } = await operations.tenant(name);
        if (followers.some(({ site, connected }) => site === move.siteId && connected))
          return { waitsFor: 'the old copies to go' };
        if (copy?.isPrimary === true) await operations.setLogRestoreSource(name, '');
        await operations.forgetFollower(name, move.siteId);
        break;
      }
      case 'drop':
        await operations.dropTenant(name, { force: true, ifExists: true });
        break;
      case 'forget':
        await forgetMove(this.#ports, move);
        setArriving(this.#ports, move, false);
        return 'rest';
    }
    return 'again';
  }

  #copyOf({ name, incarnation }: Arrival): Copy | undefined {
    return this.#ports.store.copiesOf(incarnation).find(copy => copy.name === name);
  }

  async #look(move: Arrival, course: Course): Promise<ArrivalView> {
    const { store, operations } = this.#ports;
    const { incarnation, epoch, stage } = move;
    await store.update();
    const [entry, copy] = [store.entry(incarnation), this.#copyOf(move)];
    const record = tenantOf(entry);
    const hasEnded = entry !== undefined && (endedIn(entry.record) ?? 0) > epoch;
    const isHere = entry?.origin !== null || (copy !== undefined && !copy.isFenced);
    const isOwned = hasEnded || (record?.drop === null && record.epoch > epoch && isHere);
    const isOver = stage === 'secured' || (stage === 'cancelled' && copy === undefined);
    setArriving(this.#ports, move, !isOwned && !isOver);
    const isStandby = copy !== undefined && !copy.isPrimary && !copy.isFenced;
    const isHeld =
      isStandby && !copy.isChangingRole && !isOwned && stage !== 'switching' && stage !== 'secured';
    // A `failover --all` here is about this pair's tenants, so only force opens the standby before its time.
    if (isHeld) await store.mark(copy, copy.epoch);
    const isOpened = isOwned && stage === 'opened' && !hasEnded && record !== undefined;
    return {
      copy: copy === undefined ? 'none' : copy.isChangingRole ? 'changing' : isStandby ? 'standby' : 'other',
      isOwned,
      isRefused:
        isHeld && (await operations.tenant(move.name)).standby?.syncStatus === 'CHECK USER OR PASSWORD',
      has: this.#safeguards(move.name),
      lacks: isOpened ? await this.#secure(move, record, copy, course) : null,
      isFollowed: await isFollowed(this.#ports, move),
    };
  }

  /**
   * Returns what the tenant still lacks. The site gives it an archive, a standby and its policy, as it does
   * for any primary. Only a mode that no policy covers is moved to the new standby here.
   */
  async #secure(
    move: Arrival,
    record: TenantRecord,
    copy: Copy | undefined,
    course: Course,
  ): Promise<string | null> {
    const { operations, site: state, catalogue, withArchive } = this.#ports;
    const { name, incarnation, needs } = move;
    if (copy === undefined || copy.isChangingRole || copy.isFenced) {
      course.isSecuring = false;
      return 'its role change to end';
    }
    const info = await awakeStatus(operations, name);
    const partners = this.#partners(name);
    course.isSecuring =
      info.nextStepCode === 'wait-for-backup' ||
      info.followers.some(({ site, isCopying }) => isCopying && partners.some(({ id }) => id === site));
    if (needs.archive || this.#safeguards(name).archive) {
      const location = record.archives.at(-1);
      // A tenant that has returned also has backups from before it left.
      const since = record.periods.at(-1)?.from ?? 0;
      const isBackedUp = copy.isPrimary
        ? hasBackup(info) && !state().archiving.includes(incarnation)
        : location !== undefined &&
          (
            await withArchive(catalogue.archives.withKeys(location), each =>
              listBaseBackups(each, incarnation),
            )
          ).some(({ minimum }) => minimum.scn >= since);
      if (!isBackedUp) return 'its first backup';
    }
    // The paired site has taken over since, so the copy here is its standby.
    if (!copy.isPrimary) return info.standby?.syncStatus === 'NORMAL' ? null : 'its standby';
    if (partners.length === 0 && !needs.standby) return null;
    const partner = partners.find(({ id }) => isCloseBehind(info, id));
    if (partner?.id === undefined) return 'its standby';
    const { mode = 'maximum-performance', level = mode, standby, pending, origin } = info.protection ?? {};
    const policy = origin === 'tenant' ? undefined : partner.protection;
    const waits = mode !== 'maximum-performance' || pending !== undefined;
    const isChosen = !waits || partners.some(({ id }) => id === standby);
    if (!isChosen && policy === undefined)
      await operations.inheritProtection(name, {
        standby: { site: partner.id, tenant: name },
        lost: [move.siteId],
      });
    return isChosen && pending === undefined && level === (policy?.mode ?? mode) ? null : 'its protection';
  }
}

const isCloseBehind = ({ followers, log }: TenantInfo, id: string | undefined): boolean =>
  followers.some(
    ({ site, connected, ackedLsn }) =>
      site === id && connected && log.endLsn - ackedLsn <= policyMoveLagBytesMax,
  );
