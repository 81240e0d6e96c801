/**
 * Lets an invited site take the place of a paired site that is lost. Nothing changes until the invitation is
 * used. The new site then gets the name, the protection policy and the automatic failover of the old one.
 *
 * Must never give up a site that responds, or that is still the primary of a tenant.
 */
import { isLed, isSealed } from '../../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import { namesText } from '../../catalogue/differences.ts';
import { userOf } from './credential.ts';
import { refusedError } from './invitation-text.ts';
import { replacedSitesMax, siteCallMs } from '../limits.ts';
import { usesCredential } from '../reconcile/reconcile-core.ts';
import type { SiteControlOptions } from '../site-control.ts';
import type { LostSite, Pairing, SiteState } from '../site-store.ts';

interface ReplacementOptions extends Pick<SiteControlOptions, 'store' | 'catalogue' | 'ports'> {
  readonly archiveToKeep: (pairing: Pairing) => Promise<Pick<SiteState, 'keptArchive'>>;
}

/** Null once that pairing has ended. */
export const pairingOfLost = ({ pairings }: SiteState, { user }: LostSite): Pairing | null =>
  pairings.find(({ secret }) => secret !== null && userOf(secret) === user) ?? null;

/** A copy that is fenced, sealed or not open does not show where its primary is. */
function hasUnknownPrimary(info: TenantInfo): boolean {
  if (info.fenced === true) return true;
  return info.role !== 'PRIMARY' && (isSealed(info) || (info.status === 'NORMAL' && !isLed(info)));
}

export class SiteReplacement {
  readonly #options: ReplacementOptions;

  constructor(options: ReplacementOptions) {
    this.#options = options;
  }

  /** What an invitation must remember of the site. Throws OBS_INVITATION_REFUSED. */
  async describe(site: string): Promise<LostSite> {
    const { store, ports } = this.#options;
    const pairing = store.state.pairings.find(each => each.site === site);
    if (pairing === undefined || pairing.secret === null)
      throw refusedError(
        `this site is not paired with ${site}`,
        'look its name up in obstandby status, or invite a new site without --replace',
      );
    await this.#mustBeLost(pairing);
    const user = userOf(pairing.secret);
    await this.#endAutoFailover(user, true);
    const enrolment = ports.autoFailover?.().settingsWith(user) ?? pairing.awaitsEnrolment;
    const ids = [...(pairing.replaced ?? []), ...(pairing.id === undefined ? [] : [pairing.id])];
    return { user, ids: ids.slice(-replacedSitesMax), ...(enrolment !== undefined && { enrolment }) };
  }

  /**
   * Runs before the pairing is replaced, and returns what to store with that. It ends automatic failover
   * with the observer's consent, so that the old machine could not take over if it returned.
   */
  async release(lost: LostSite): Promise<Pick<SiteState, 'keptArchive'>> {
    const { store, archiveToKeep } = this.#options;
    const pairing = pairingOfLost(store.state, lost);
    if (pairing === null) return {};
    await this.#mustBeLost(pairing);
    // A refused request would stay pending, and end automatic failover although nothing is replaced.
    await this.#endAutoFailover(lost.user, true);
    await this.#endAutoFailover(lost.user, false);
    return archiveToKeep(pairing);
  }

  /** Runs once the old site can no longer log in. Restarted primaries then stop waiting for its standbys. */
  async forget({ user, ids }: LostSite): Promise<void> {
    await this.#options.ports.disconnect(user);
    await this.#options.store.forgetStandbys(ids);
  }

  /** Throws if the other site has taken over from this one, or the observer does not respond. */
  async #endAutoFailover(user: string, planOnly: boolean): Promise<void> {
    const failover = this.#options.ports.autoFailover?.();
    if (failover?.settingsWith(user) !== undefined)
      await failover.disableAutoFailover({ force: false, planOnly });
  }

  async #mustBeLost(pairing: Pairing): Promise<void> {
    const { catalogue, ports } = this.#options;
    const { site } = pairing;
    if (await catalogue.sites.ask(pairing, siteCallMs, true))
      throw refusedError(`${site} still responds`, 'stop its servers, and repeat the command');
    const tenants = await ports.statuses.all();
    const standbys = tenants.filter(info => info.role !== 'PRIMARY' && usesCredential(info, pairing));
    const missing = (await catalogue.operations.missingTenants()).filter(each => each.site === site);
    const names = [...standbys, ...missing].map(({ name }) => name);
    if (names.length > 0)
      throw refusedError(
        `${site} is still the primary of ${namesText(names)}`,
        'run obstandby failover --all here, and repeat the command',
      );
    const unknown = tenants.filter(hasUnknownPrimary).map(({ name }) => name);
    if (unknown.length > 0)
      throw refusedError(
        `${site} may still be the primary of ${namesText(unknown)}`,
        `take the step that obstandby status ${unknown[0]} gives here, and repeat the command`,
      );
  }
}
