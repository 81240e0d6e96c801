/**
 * Sets a tenant's protection mode at its leader: checks the standby and the cluster, stores the mode, and
 * waits for it to take effect.
 */
import type { ProtectionInfo, ProtectionOrder } from '../api/site/protection-types.ts';
import { ObError } from '../base/errors.ts';
import { admitPollMs } from '../base/limits.ts';
import type { TenantHost } from '../replica/host.ts';
import type { TenantLeader } from '../replica/leader/tenant-leader.ts';
import type { UserTenant } from '../replica/user-tenant.ts';
import { type Inheritance, inherited } from '../role/protection/policy.ts';
import {
  isSameStandby,
  isSynchronous,
  type ProtectionGoal,
  protectionOf,
  settingOf,
  type StandbyId,
  strengthOf,
} from '../role/protection/record.ts';
import { holdsWrites, primarySiteOf, primarySiteText } from '../role/row.ts';
import { protectionEffectMs, protectionReportMs, protectionStartLagMs } from './limits.ts';

export async function setProtection(
  host: TenantHost,
  userTenant: UserTenant,
  order: ProtectionOrder,
): Promise<ProtectionInfo> {
  const leader = userTenant.lead();
  const { role, protection } = leader;
  const { row } = role.view();
  const { tenant } = row;
  if (!holdsWrites(row)) {
    const nextStep = `Set the protection mode at ${primarySiteText(primarySiteOf(row))}. Its standbys copy it.`;
    throw new ObError('OBS_PROTECTION_NOT_PRIMARY', { tenant, nextStep });
  }
  const { mode, maxLagMs } = goalOf(order, tenant);
  const before = protectionOf(row);
  // Neither lowering the mode nor changing its limits needs the standby.
  const isRaised = strengthOf({ mode }) > strengthOf(before);
  const choosesStandby = isRaised || order.standby !== undefined;
  const standby = choosesStandby ? await chooseStandby(host, userTenant, leader, order) : before.standby;
  const { timeoutMs = before.timeoutMs, provisionalReads = before.provisionalReads } = order;
  const setting = { mode, maxLagMs, timeoutMs, standby, provisionalReads, origin: 'tenant' } as const;
  await role.command({ kind: 'protection', change: { kind: 'set', setting } });
  await userTenant.replica.waits.until(
    protectionEffectMs,
    () => {
      if (userTenant.leadership !== leader) return true;
      if (!choosesStandby) return protection.level !== 'pre-maximum-performance';
      const poll = protection.polls.find(each => isSameStandby(each.standby, standby));
      const isLeased = !isSynchronous(mode) || protection.isLeaseSettled;
      return protection.level === mode && isLeased && poll !== undefined && protection.isUpToDate(poll);
    },
    admitPollMs,
  );
  return leader.protectionInfo();
}

export function goalOf({ mode: given, maxLagMs }: ProtectionOrder, tenant: string): ProtectionGoal {
  const mode = given === 'maximum-performance' && maxLagMs !== undefined ? 'bounded-rpo' : given;
  if ((mode === 'bounded-rpo') !== (maxLagMs !== undefined))
    throw new ObError('OBS_PROTECTION_LAG_BOUND', { tenant });
  return { mode, maxLagMs: maxLagMs ?? null };
}

/** Applies what the root service has planned. Without a plan, it ends the tenant's exception. */
export async function inheritProtection(
  leader: TenantLeader,
  plan: Inheritance | null,
): Promise<ProtectionInfo> {
  const record = protectionOf(leader.role.view().row);
  const setting = plan === null ? settingOf({ ...record, origin: 'policy' }) : inherited(record, plan);
  if (setting !== null)
    await leader.role.command({
      kind: 'protection',
      change: { kind: 'inherit', setting, version: record.version },
    });
  return leader.protectionInfo();
}

async function chooseStandby(
  host: TenantHost,
  userTenant: UserTenant,
  { protection, role }: TenantLeader,
  order: ProtectionOrder,
): Promise<StandbyId> {
  const { name: tenant, incarnation } = userTenant.record;
  const unfit = (why: string): ObError => new ObError('OBS_PROTECTION_NO_STANDBY', { tenant, why });
  const stored = protectionOf(role.view().row);
  const previous = host
    .followers(incarnation)
    .find(each => each.connected && each.site === stored.standby?.site);
  const site = order.standby ?? previous?.site;
  const judge = () =>
    host
      .followers(incarnation)
      .filter(each => each.connected && (site === undefined || each.site === site))
      .map(follower => {
        const id = { site: follower.site, tenant: follower.localTenant };
        const poll = protection.polls.find(each => isSameStandby(each.standby, id));
        const end = userTenant.replica.scns.end;
        const lagMs = follower.ackedLsn < end.lsn ? Math.round((end.scn - follower.ackedScn) / 1_000) : 0;
        const behind = lagMs > protectionStartLagMs ? `it is ${lagMs} ms behind` : null;
        const passing = poll === undefined ? 'it does not respond' : behind;
        const reported = poll?.request.obstacle ?? null;
        return { id, obstacle: reported ?? passing, isSettled: reported !== null || passing === null };
      });
  // A held poll may be seconds old. Once answered, its standby reports again.
  for (const { answer } of protection.polls) answer();
  let judged = judge();
  await userTenant.replica.waits.until(
    protectionReportMs,
    () => {
      judged = judge();
      return judged.length > 0 && judged.every(({ isSettled }) => isSettled);
    },
    admitPollMs,
  );
  if (judged.length === 0) {
    const which = site === undefined ? 'no standby' : `no standby at site ${site}`;
    throw unfit(
      `${which} is connected over the network; one that reads only an archive cannot confirm commits`,
    );
  }
  const fit = judged.filter(({ obstacle }) => obstacle === null).map(({ id }) => id);
  const [chosen] = fit;
  if (chosen === undefined)
    throw unfit(judged.map(({ id, obstacle }) => `site ${id.site}: ${obstacle}`).join('; '));
  if (fit.some(each => each.site !== chosen.site))
    throw unfit(`several qualify, so name one with --standby: ${fit.map(each => each.site).join(', ')}`);
  return chosen;
}
