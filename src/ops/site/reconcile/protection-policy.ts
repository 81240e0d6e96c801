/** Applies the pairings' protection policies to this site's primaries. Their leaders raise the modes. */
import { z } from 'zod';
import type { ServerOperations } from '../../../api/operations.ts';
import { protectionInput } from '../../../api/site/protection-types.ts';
import type { PolicyOutcome, PolicyRequest, SiteFinding } from '../../../api/site/site-types.ts';
import { matchesGlob, runBatch } from '../../../api/tenant-batch.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import { ObError } from '../../../base/errors.ts';
import { type TenantId, tenantId } from '../../../base/scalars.ts';
import { BackgroundWork } from '../../../platform/background-work.ts';
import type { Clock } from '../../../platform/clock.ts';
import type { Logger } from '../../../platform/logger.ts';
import type { ProtectOrder } from '../../../replica/creation/provisioner.ts';
import { protectionTimeoutDefaultMs } from '../../../role/limits.ts';
import { type Inheritance, inherited } from '../../../role/protection/policy.ts';
import { originOf, type ProtectionSetting, strengthOf } from '../../../role/protection/record.ts';
import { stuckFindings } from '../../stuck-findings.ts';
import { goalOf } from '../../tenant-protection.ts';
import type { ColdRoles } from '../../role-change/cold-roles.ts';
import { isReaderCredential } from '../pairing/credential.ts';
import { policyMoveLagBytesMax, policyParallel } from '../limits.ts';
import type { Handovers, Observation } from './reconcile-core.ts';
import type { Pairing, SiteStore } from '../site-store.ts';
import { withoutThirdSites } from '../pairing/third-site-core.ts';

/** Both sites store the policy and send it with each listing. The higher revision wins. */
export const sharedPolicy = z.object({
  mode: protectionInput.mode,
  maxLagMs: protectionInput.maxLagMs.unwrap().nullable(),
  timeoutMs: protectionInput.timeoutMs.unwrap(),
  provisionalReads: z.boolean(),
  revision: z.int(),
});
type SharedPolicy = z.output<typeof sharedPolicy>;

interface PolicyTask extends Inheritance {
  readonly id: TenantId;
  readonly name: string;
}

/**
 * Pure. `settings` holds the primaries at rest, by tenant id. A policy is lowered even while the other site
 * is unreachable.
 */
export function policyTasks(
  { state, local, remote }: Observation,
  settings: ReadonlyMap<number, ProtectionSetting>,
): PolicyTask[] {
  const sites = state.pairings
    .filter(({ secret }) => secret !== null)
    .map(({ site, id, protection, replaced }) => {
      const standbys = remote.get(site)?.filter(({ role }) => role === 'STANDBY') ?? [];
      return { id, protection, replaced, copies: Map.groupBy(standbys, ({ incarnation }) => incarnation) };
    });
  const planFor = (info: TenantInfo, stored: ProtectionSetting): Inheritance | undefined => {
    const chosen = stored.standby;
    const offers = sites.flatMap(({ id, protection, replaced: lost, copies }) => {
      const names = copies.get(info.incarnation)?.map(({ name }) => name) ?? [];
      const kept = chosen?.site === id ? chosen?.tenant : undefined;
      const tenant = [kept, info.name].find(name => name && names.includes(name)) ?? names[0] ?? kept;
      return id === undefined || tenant === undefined
        ? []
        : { standby: { site: id, tenant }, protection, lost };
    });
    const rank = ({ standby, policy }: Required<Omit<Inheritance, 'lost'>>): number =>
      2 * strengthOf(policy) + Number(standby.site === chosen?.site);
    // If the tenant already has a mode above maximum performance, a move to another standby takes effect at
    // once, and commits would wait for it to catch up. So the new standby must be connected and lack little
    // log.
    const canProtect = ({ standby }: Inheritance): boolean =>
      stored.mode === 'maximum-performance' ||
      standby.site === chosen?.site ||
      info.followers.some(
        ({ site, connected, ackedLsn }) =>
          site === standby.site && connected && info.log.endLsn - (ackedLsn ?? 0) <= policyMoveLagBytesMax,
      );
    const [strongest] = offers
      .filter(canProtect)
      .flatMap(({ standby, protection: policy }) => (policy === undefined ? [] : { standby, policy }))
      .sort((one, other) => rank(other) - rank(one));
    if (strongest !== undefined && originOf(stored) === 'policy') return strongest;
    const replacement = offers.find(({ lost }) => lost?.some(site => site === chosen?.site));
    if (replacement !== undefined)
      return canProtect(replacement) ? { standby: replacement.standby, lost: replacement.lost } : undefined;
    // A lost site may also have been unfollowed, and a new one paired, which has another id.
    const isReplaced = sites.length === 1 && !info.followers.some(({ site }) => site === chosen?.site);
    return isReplaced && offers[0] ? { standby: offers[0].standby } : undefined;
  };
  return local.flatMap(info => {
    const stored = info.status === 'NORMAL' ? settings.get(info.tenantId) : undefined;
    const plan = stored && planFor(info, stored);
    return stored && plan && inherited(stored, plan)
      ? { id: tenantId(info.tenantId), name: info.name, ...plan }
      : [];
  });
}

/**
 * Pure. The strongest policy among the paired sites that will create a standby of a new primary here. Null if
 * none asks its commits to wait.
 */
export function firstProtection(
  tenant: string,
  pairings: readonly Pairing[],
  { tenantsFrom, tenantsTo }: Handovers,
): ProtectOrder['setting'] | null {
  const settings = pairings.flatMap(({ id, site, secret, pattern, isFollower, isMutual, protection }) => {
    const isFollowed = !isFollower || isMutual === true || tenantsFrom.has(site) || tenantsTo.has(site);
    if (id === undefined || secret === null || protection === undefined) return [];
    const { revision: _, ...policy } = protection;
    const applies = isFollowed && matchesGlob(pattern, tenant) && strengthOf(policy) > 0;
    return applies ? { ...policy, standby: { site: id, tenant } } : [];
  });
  return settings.sort((one, other) => strengthOf(other) - strengthOf(one))[0] ?? null;
}

interface PolicyKeeperOptions {
  readonly store: SiteStore;
  readonly operations: ServerOperations;
  readonly ports: { readonly coldRoles: () => ColdRoles | null };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly onFatal: (error: unknown) => void;
}

export class PolicyKeeper {
  #failures: readonly SiteFinding[] = [];
  readonly #options: PolicyKeeperOptions;
  readonly #coldChanges: BackgroundWork;
  /**
   * Numbers the calls of `apply`. An earlier pass skips its remaining changes, because its plan may be stale.
   */
  #pass = 0;
  #running: Promise<unknown> = Promise.resolve();

  constructor(options: PolicyKeeperOptions) {
    this.#options = options;
    this.#coldChanges = new BackgroundWork(options, {
      subject: 'cold tenants',
      what: 'change their protection',
    });
  }

  get findings(): readonly SiteFinding[] {
    return [...this.#failures, ...stuckFindings(this.#coldChanges)];
  }

  async set({ site, ...order }: PolicyRequest): Promise<PolicyOutcome> {
    const { store, clock, operations } = this.#options;
    const goal = goalOf(order, '--all');
    const pairing = choosePairing(store.state.pairings, site);
    const before = pairing.protection;
    const protection = {
      ...goal,
      timeoutMs: order.timeoutMs ?? before?.timeoutMs ?? protectionTimeoutDefaultMs,
      provisionalReads: order.provisionalReads ?? before?.provisionalReads ?? false,
      revision: Math.max(clock.wall(), (before?.revision ?? 0) + 1),
    };
    const settings = await store.primaryProtections();
    const exceptions = (await operations.tenants()).flatMap(({ tenantId: id, name }) => {
      const stored = settings.get(id);
      return stored && originOf(stored) === 'tenant' ? name : [];
    });
    await this.adopt(pairing.site, protection);
    return { site: pairing.site, protection, exceptions };
  }

  /** Stores the policy unless the pairing has a newer one, and returns whether it did. */
  async adopt(site: string, protection: SharedPolicy | undefined): Promise<boolean> {
    const { store } = this.#options;
    const isOlder = (each: Pairing): boolean =>
      each.site === site && (each.protection?.revision ?? 0) < (protection?.revision ?? 0);
    if (!store.state.pairings.some(isOlder)) return false;
    await store.update(({ pairings }) => ({
      pairings: pairings.map(each => (isOlder(each) ? { ...each, protection } : each)),
    }));
    this.stop();
    return true;
  }

  /** Ends the pass in progress. */
  stop(): void {
    this.#pass += 1;
  }

  /** Resolves once the changes are planned. They run in the background; the next call retries failed ones. */
  async apply(observation: Observation): Promise<void> {
    const { store, operations, ports, clock, onFatal } = this.#options;
    const { state, local } = observation;
    const pass = ++this.#pass;
    const hasWork =
      state.pairings.some(each => each.protection ?? each.replaced) ||
      local.some(each => each.protection?.pending);
    const tasks = hasWork ? policyTasks(observation, await store.primaryProtections()) : [];
    const change = async (task: PolicyTask) => {
      if (pass === this.#pass) await operations.inheritProtection(task.name, task);
      return { state: 'done' as const, detail: '' };
    };
    this.#running = this.#running
      .then(async () => {
        if (pass !== this.#pass) return;
        const cold = tasks.length === 0 ? null : ports.coldRoles();
        let names = new Set<string>();
        await this.#coldChanges.attempt(async () => {
          names = new Set(await cold?.inherit(new Map(tasks.map(task => [task.id, task]))));
        });
        // Cold tenants are changed in the sys tenant alone. If that failed, the code below would wake each of
        // them, so the pass ends here and the next one tries again.
        if (this.#coldChanges.failures.size > 0) return;
        const warm = tasks.filter(({ name }) => !names.has(name));
        const outcomes = await runBatch(warm, change, { parallel: policyParallel, now: () => clock.now() });
        this.#failures = outcomes.flatMap(({ tenant: subject, detail, error }) =>
          error
            ? { subject, problem: `the protection policy cannot be applied: ${detail}`, nextStep: error.hint }
            : [],
        );
      })
      .catch(onFatal);
  }
}

function choosePairing(pairings: readonly Pairing[], site: string | undefined): Pairing {
  const refusal = (why: string): ObError => new ObError('OBS_PROTECTION_NO_PAIRING', { why });
  const matching = (site === undefined ? withoutThirdSites(pairings) : pairings).filter(
    each => each.secret !== null && (site === undefined || site === each.site || site === each.id),
  );
  const [pairing] = matching;
  if (pairing === undefined) throw refusal(`this site is not paired with ${site ?? 'another site'}`);
  if (matching.length > 1) throw refusal(`there are several: ${matching.map(each => each.site).join(', ')}`);
  if (isReaderCredential(pairing.secret))
    throw new ObError('OBS_SITE_READ_ONLY', { what: 'protect commits' });
  return pairing;
}
