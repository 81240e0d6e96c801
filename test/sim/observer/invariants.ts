/** X1, X2, X4 and X10, checked when a reply leaves or something becomes durable. X3 is in `recovery.ts`. */
import { isObError } from '../../../src/base/errors.ts';
import type { SiteState } from '../../../src/role/observer/site-core.ts';
import { protectionOf } from '../../../src/role/protection/record.ts';
import type { LossCertificate, RoleRow } from '../../../src/role/row.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import type { ModelSite } from '../role/site.ts';
import type { Site } from './site.ts';
import type { Statement, Tenant } from './tenant.ts';
import type { ObserverWorld } from './world.ts';

interface Opening {
  readonly site: string;
  readonly epoch: number;
  readonly isFailover: boolean;
  readonly time: number;
}

class History {
  readonly openings: Opening[] = [];
  /** The acknowledged writes that no failover has lost. */
  writes: Statement[] = [];
  /** By site, the row from before its automatic failover began, and the setting at that time. */
  readonly judged = new Map<string, { readonly row: RoleRow; readonly promotesOthers: boolean }>();
}

export class Invariants {
  /** No reply may be refused for the lease, and no failover be decided. */
  mustNotStop = false;
  /** Replies may be refused, but no failover be decided. */
  mustNotReplace = false;
  readonly #world: ObserverWorld;
  readonly #histories = new Map<Tenant, History>();
  /** When a grantor last granted a lease, by enrolment and site. */
  readonly #grantedAt = new Map<string, number>();
  /** When a lease was last revoked, by enrolment. */
  readonly #revokedAt = new Map<string, number>();

  constructor(world: ObserverWorld) {
    this.#world = world;
  }

  lastWrite(tenant: Tenant): Statement | undefined {
    return this.#historyOf(tenant).writes.at(-1);
  }

  acknowledged(tenant: Tenant, statement: Statement): void {
    const { site, epoch, id, beganAt } = statement;
    const history = this.#historyOf(tenant);
    // A statement from before a switchover is in the next primary's log, so its reply may leave late.
    const newer = history.openings.find(
      each => each.site !== site && each.epoch >= epoch && (each.isFailover || each.time < beganAt),
    );
    if (newer !== undefined) {
      const what = id === null ? 'a strong read' : `write ${id}`;
      this.#broken(
        `X1: ${site} acknowledged ${what} of ${tenant.name} in epoch ${epoch} after ${newer.site} opened epoch ${newer.epoch}`,
      );
    }
    if (id === null) return;
    history.writes.push(statement);
    this.#world.sim.count('acknowledged writes');
  }

  refused(tenant: Tenant, refusal: unknown): void {
    if (!isObError(refusal, 'OBS_FAILOVER_LEASE_LOST')) return;
    this.#world.sim.count('replies refused without the lease');
    if (this.mustNotStop) this.#broken(`X4: ${tenant.name} refused a reply although its site could renew`);
  }

  granted(enrolment: string, { name }: Site, at: number): void {
    const key = `${enrolment} ${name}`;
    this.#grantedAt.set(key, Math.max(at, this.#grantedAt.get(key) ?? 0));
  }

  stored(site: Site, before: SiteState | null, state: SiteState): void {
    if (before?.enrolment.id !== state.enrolment.id) return;
    const { sim } = this.#world;
    if (before.revocation === null && state.revocation !== null) this.#revoked(site, state);
    else if (state.generation > before.generation)
      sim.count(before.revocation === null ? 'abandoned revocations' : 'readmissions');
  }

  rowChanged(tenant: Tenant, model: ModelSite, before: RoleRow): void {
    const { sim } = this.#world;
    const { row, name } = model;
    const history = this.#historyOf(tenant);
    if (row.operation?.automatic !== undefined && before.operation?.id !== row.operation.id) {
      const promotesOthers = this.#world.site(name).stored?.state.enrolment.others === 'promote';
      history.judged.set(name, { row: before, promotesOthers });
    }
    const { promise } = protectionOf(row);
    // Only the promise that comes with a seal has this version.
    const sealEpoch = promise?.version === 0 ? promise.epoch : null;
    if (history.openings.some(each => each.epoch === sealEpoch && each.isFailover))
      this.#broken(`W44: ${name} relies on a promise in epoch ${sealEpoch}, which a failover has opened`);
    const { opening, certificate } = row;
    if (opening === null || opening.epoch === before.opening?.epoch) return;
    const isFailover = opening.kind === 'activate';
    // A target that has promised may open below the failover that took the tenant back. It has no lease.
    const rival = history.openings.find(({ epoch }) =>
      sealEpoch === opening.epoch ? epoch === opening.epoch : epoch >= opening.epoch,
    );
    if (rival !== undefined)
      this.#broken(
        `X1: ${name} opened epoch ${opening.epoch} of ${tenant.name} after ${rival.site} opened epoch ${rival.epoch}`,
      );
    history.openings.push({ site: name, epoch: opening.epoch, isFailover, time: sim.now });
    if (isFailover && certificate?.automatic === true) this.#promoted(tenant, model, certificate);
    else if (isFailover) sim.count('manual failovers');
    else sim.count(opening.kind === 'reopen' ? 'rollbacks' : `switchovers to ${name}`);
  }

  #revoked(site: Site, { enrolment, isManual }: SiteState): void {
    const world = this.#world;
    const { sim } = world;
    const lost = world.peerOf(site);
    sim.count(`revocations with others ${enrolment.others}`);
    if (this.mustNotReplace)
      this.#broken(`X10: ${site.name} replaced ${lost.name}, which showed life in time`);
    if (this.mustNotStop) this.#broken(`X4: ${site.name} replaced ${lost.name}, which could renew`);
    const holder = lost.servers.find(
      ({ process, lease }) => process.isAlive && lease.isRequired && lease.isHeld,
    );
    if (holder !== undefined && !enrolment.observeOnly)
      this.#broken(`X1: ${site.name} revoked the lease that ${holder.process.machine.name} still holds`);
    // No clock runs faster than true time.
    const silentMs = sim.now - (this.#grantedAt.get(`${enrolment.id} ${lost.name}`) ?? 0);
    const leastMs = lost.hasRefused
      ? (enrolment.peerLeaseMs ?? enrolment.thresholdMs)
      : enrolment.thresholdMs;
    if (silentMs < leastMs)
      this.#broken(`X4: ${site.name} replaced ${lost.name} ${Math.round(silentMs)} ms after a grant`);
    if (isManual === true) return sim.count('revocations for a manual failover');
    const sinceMs = sim.now - (this.#revokedAt.get(enrolment.id) ?? Number.NEGATIVE_INFINITY);
    const skewMs = (sim.now + sim.stepMsMax) * 0.1 + sim.stepMsMax * 4;
    if (!world.hasJumped && sinceMs + skewMs < enrolment.intervalMs && silentMs < 3 * enrolment.thresholdMs)
      this.#broken(`X4: ${site.name} failed over ${Math.round(sinceMs)} ms after the last failover`);
    this.#revokedAt.set(enrolment.id, sim.now);
  }

  #promoted(tenant: Tenant, { name, log }: ModelSite, { cutLsn, cutScn, protection }: LossCertificate): void {
    const history = this.#historyOf(tenant);
    const judged = history.judged.get(name);
    if (judged === undefined) return this.#broken(`X2: ${name} failed over without an order`);
    const { mode, promise } = protectionOf(judged.row);
    const isKept = ({ lsn, id }: Statement): boolean => {
      const entry = log[lsn - 1];
      return lsn <= cutLsn && entry?.kind === 'write' && entry.id === id;
    };
    const lost = history.writes.filter(write => !isKept(write));
    history.writes = history.writes.filter(isKept);
    const isCertified = protection?.verdict === 'certified';
    const isUnbounded = !isCertified && mode === 'maximum-performance' && judged.promotesOthers;
    const kind = isCertified ? 'synchronous' : isUnbounded ? 'asynchronous' : 'bounded';
    this.#world.sim.count(`promotions of ${kind} tenants`);
    this.#world.sim.count(`promotions at ${name}`);
    if (lost.length > 0) this.#world.sim.count(`losses of ${kind} tenants`);
    if (isUnbounded) return;
    const boundMs = isCertified ? 0 : (promise?.maxLagMs ?? 0);
    const beyond = lost.find(({ scn }) => boundMs === 0 || scn - cutScn > boundMs * 1_000);
    if (beyond !== undefined)
      this.#broken(
        `X2: ${name} promoted ${tenant.name} as ${kind} without write ${beyond.id} of ${beyond.site}`,
      );
  }

  #historyOf(tenant: Tenant): History {
    const history = this.#histories.get(tenant) ?? new History();
    this.#histories.set(tenant, history);
    return history;
  }

  /** Does not throw, because the caller may be product code that handles errors. */
  #broken(what: string): void {
    this.#world.sim.fail(new InvariantBroken(what));
  }
}
