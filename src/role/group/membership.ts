/**
 * A tenant's membership of a group, as its role row records it at every site, and the rules that a member
 * follows by itself.
 *
 * Must never let a member begin a role change that the group did not order, or decide its own promotion (Y1).
 */
import { ObError } from '../../base/errors.ts';
import { type RoleEpoch, type Scn, scn, type WallMicros } from '../../base/scalars.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { holdsWrites, type RoleRow } from '../row.ts';
import { change, load, type RowChange, rowChanged } from '../transition.ts';

export interface GroupMember {
  readonly name: string;
  readonly incarnation: string;
}

/** The same at every site. */
export interface GroupDefinition {
  readonly name: string;
  readonly members: readonly GroupMember[];
}

export interface Membership extends GroupDefinition {
  /** This copy applies its log up to here without waiting for the other members, and writes only above it. */
  readonly floorScn: Scn;
  /** This copy came with the log up to here, which the other members at this site may not have reached. */
  readonly copiedScn: Scn;
  /** When this standby joined. What the other members had applied by then says nothing about its log. */
  readonly joinedAt?: WallMicros;
  /** The epoch in which this primary found that its group has failed over without it. */
  readonly leftOutIn?: RoleEpoch | null;
}

/** A replica applies log up to `scn`, and then as far as all `members` have complete logs at its site. */
export interface ApplyBound {
  readonly scn: Scn;
  readonly members: readonly GroupMember[];
}

/** Stops a member's role change until the group has stored its cut or, with a `proposal`, its decision. */
export class GroupWait extends Error {
  readonly proposal: RowChange | null;

  constructor(proposal: RowChange | null) {
    super('the role change waits for its group');
    this.proposal = proposal;
  }
}

export const definitionOf = ({ name, members }: GroupDefinition): GroupDefinition => ({
  name,
  members: members.map(member => ({ name: member.name, incarnation: member.incarnation })),
});

const keyOf = (group: GroupDefinition | null | undefined): string =>
  group === null || group === undefined ? '' : JSON.stringify(definitionOf(group));

export const isSameGroup = (one?: GroupDefinition | null, other?: GroupDefinition | null): boolean =>
  keyOf(one) === keyOf(other);

/** The membership of a copy that has the log up to `copiedScn`. */
export const membershipOf = (group: GroupDefinition, copiedScn: Scn, joinedAt?: WallMicros): Membership => ({
  ...definitionOf(group),
  floorScn: copiedScn,
  copiedScn,
  ...(joinedAt && { joinedAt }),
});

export function withoutGroup(row: RoleRow): RoleRow {
  const { group, ...rest } = row;
  return group === undefined ? row : rest;
}

/** False for a copy under another name, which knows its group but takes no part in it. */
export const isMember = ({ group, tenant, incarnation }: RoleRow): boolean =>
  group?.members.some(each => each.name === tenant && each.incarnation === incarnation) === true;

/** The members of a group that `rows` lacks. */
export const missingMembers = (group: GroupDefinition, rows: readonly RoleRow[]): string[] =>
  group.members
    .map(({ name }) => name)
    .filter(name => !rows.some(row => row.tenant === name && isMember(row) && isSameGroup(row.group, group)));

/** Throws OBS_GROUP_MEMBER unless the tenant has no group, or `ordered` names it. */
export function refuseAlone(row: RoleRow, ordered: string | undefined, command: string): void {
  const { group, tenant } = row;
  if (group === undefined || group.name === ordered) return;
  const nextStep =
    `This copy has another name than the member, so it cannot change its role with the group. To fail over without the group, ` +
    `dissolve it at this site while the source is down: obstandby group drop ${group.name} --force`;
  throw new ObError('OBS_GROUP_MEMBER', {
    tenant,
    group: group.name,
    command,
    ...(!isMember(row) && { nextStep }),
  });
}

/** Marks a request to another site as part of the group's role change. */
export const onBehalfOf = ({ group }: RoleRow): { readonly group?: string } =>
  group === undefined ? {} : { group: group.name };

/** Replaces the member's role commands in a next step by those of its group. */
export const forGroup = (text: string, { tenant, group }: Pick<RoleRow, 'tenant' | 'group'>): string =>
  group === undefined
    ? text
    : text.replaceAll(/obstandby (switchover|failover|resume|rollback) ([\w-]+)/g, (all, command, name) =>
        name === tenant || name === 'TENANT' ? `obstandby group ${command} ${group.name}` : all,
      );

/** Null if the tenant applies all log that it receives. A former primary applies all log that it wrote. */
export function applyBoundOf(row: RoleRow, endScn: Scn): ApplyBound | null {
  const { group, operation, sealed, fenced } = row;
  if (operation?.kind === 'activate' && operation.reach !== undefined) {
    const { reach, groupCut } = operation;
    // A failover whose group was dropped before its cut keeps what this member has.
    return { scn: groupCut?.scn ?? (group === undefined ? reach.completeScn : reach.shownScn), members: [] };
  }
  if (group === undefined || !isMember(row)) return null;
  const ownScn = sealed?.position.scn ?? (fenced === null ? 0 : endScn);
  return { scn: scn(Math.max(group.floorScn, ownScn)), members: group.members };
}

/**
 * Stores the group that a standby was told of, or that it has none. With `restoredScn`, all members were
 * restored to that SCN.
 */
export function* joinGroup(
  context: RoleContext,
  told: GroupDefinition | null,
  restoredScn?: Scn,
): Procedure<RoleRow> {
  const row = yield* load(context);
  if (isSameGroup(row.group, told)) return row;
  const { end } = yield* call('local', 'observe');
  return yield* change(
    context,
    each => {
      if (holdsWrites(each) || (told !== null && each.operation !== null)) throw rowChanged(each);
    },
    each => {
      if (told === null) return withoutGroup(each);
      if (restoredScn === undefined) return { ...each, group: membershipOf(told, end.scn, context.now()) };
      return { ...each, group: { ...membershipOf(told, restoredScn), copiedScn: scn(0) } };
    },
  );
}
