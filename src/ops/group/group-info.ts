/** Describes a group from the role rows and the status of its members. Pure. */
import type { GroupCertificate, GroupInfo } from '../../api/site/group-types.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { scn } from '../../base/scalars.ts';
import { isLeftOut } from '../../role/group/left-member.ts';
import { isMember, missingMembers } from '../../role/group/membership.ts';
import { holdsWrites, isUnfinished, type RoleRow } from '../../role/row.ts';

/**
 * The loss certificate of the group's latest failover. Null unless some member's last failover was part of a
 * failover of this group.
 */
export function certificateOf(rows: readonly RoleRow[]): GroupCertificate | null {
  const all = rows.flatMap(({ certificate, group }) =>
    certificate?.groupCut?.group === group?.name ? (certificate ?? []) : [],
  );
  const [last] = all.flatMap(({ groupCut }) => groupCut ?? []).sort((one, other) => other.scn - one.scn);
  if (last === undefined) return null;
  const members = all.filter(({ groupCut }) => groupCut?.scn === last.scn);
  const [flaw = null] = members.flatMap(({ groupCut }) => groupCut?.flaw ?? []);
  return { ...last, flaw, members };
}

/** `all`: the rows that name the group. */
export function groupInfo(all: readonly RoleRow[], tenants: ReadonlyMap<string, TenantInfo>): GroupInfo {
  const group = must(all[0]?.group, 'the group of a row');
  const rows = all.filter(isMember);
  const missing = missingMembers(group, rows);
  const members = rows.map(({ tenant: name, role, switchoverStatus, epoch: roleEpoch }) => {
    const info = tenants.get(name);
    const { syncScn = null, readableScn = null } = info !== undefined && knowsRole(info) ? info : {};
    return { name, role, switchoverStatus, roleEpoch, syncScn, readableScn };
  });
  const scns = members.flatMap(({ syncScn }) => syncScn ?? []);
  const [role = null, otherRole] = new Set(rows.map(row => row.role));
  return {
    name: group.name,
    role: otherRole === undefined ? role : null,
    switchoverStatus: rows.find(isUnfinished)?.switchoverStatus ?? 'NORMAL',
    syncScn: scns.length === group.members.length ? scn(Math.min(...scns)) : null,
    members,
    missing,
    nextStep: nextStep(group.name, rows, missing),
    certificate: certificateOf(rows),
  };
}

function nextStep(name: string, rows: readonly RoleRow[], missing: readonly string[]): string | null {
  const isPrimary = rows.some(holdsWrites);
  if (rows.some(({ operation }) => operation !== null)) {
    const isDecided = rows.some(
      row => row.operation !== null && row.opening?.operationId === row.operation.id,
    );
    return `Finish the role change: obstandby group resume ${name}${isDecided ? '' : `; or undo it: obstandby group rollback ${name}`}`;
  }
  if (rows.some(({ sealed }) => sealed !== null))
    return `It is sealed for a switchover. Finish that at the standby site; or undo it: obstandby group rollback ${name}`;
  const leftOut = rows.filter(isLeftOut).map(({ tenant }) => tenant);
  if (leftOut.length > 0)
    return `It has failed over without ${leftOut.join(', ')}. To accept writes for that here, dissolve it: obstandby group drop ${name} --force`;
  if (rows.some(({ fenced }) => fenced !== null))
    return `Follow the new primary: obstandby group reinstate ${name}`;
  if (isPrimary && !rows.every(holdsWrites))
    return `Its members have different roles. If that lasts, dissolve it at both sites: obstandby group drop ${name} --force`;
  if (missing.length === 0) return null;
  return isPrimary
    ? `It lacks ${missing.join(', ')}, so it cannot switch over. Dissolve it: obstandby group drop ${name}`
    : `The members apply no more log until this site has a standby of ${missing.join(', ')} under that name: obstandby standby create`;
}
