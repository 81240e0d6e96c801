/** Inputs and results of the operations on tenant groups, and their rows of the operations table. */
import { z } from 'zod';
import type { ObError } from '../../base/errors.ts';
import { groupMembersMax } from '../../base/limits.ts';
import type { RoleEpoch, Scn } from '../../base/scalars.ts';
import type { GroupCut } from '../../role/group/cut.ts';
import type { SwitchoverStatus, TenantRole } from '../../role/row.ts';
import { operation } from '../operation-row.ts';
import { failoverOverrides } from './site-types.ts';
import type { LossCertificate, Progress, StepReport } from '../tenant-types.ts';

const name = z.string().min(1).max(64);
const sizeRule = `a group has 2 to ${groupMembersMax} tenants`;
const listOf = <Item extends z.ZodType>(item: Item) =>
  z.array(item).min(2, sizeRule).max(groupMembersMax, sizeRule).readonly();

const inputs = {
  create: z.strictObject({ name, members: listOf(name) }),
  drop: z.strictObject({ name, force: z.boolean().default(false) }),
  roleChange: z.strictObject({
    name,
    kind: z.enum(['switchover', 'to-standby', 'to-primary', 'failover', 'resume', 'rollback']),
    planOnly: z.boolean().default(false),
    maxLagMs: z.int().min(0).nullable().default(null),
    force: z.boolean().default(false),
    overrides: failoverOverrides.default([]),
    /** With `planOnly` and the `primary` override: plan the failover although the primary runs. */
    isDrill: z.boolean().optional(),
  }),
  restore: z.strictObject({
    name,
    members: listOf(z.strictObject({ name, from: z.string().min(1).max(4096) })),
    untilScn: z.int().min(0).nullable().default(null),
  }),
};

export type GroupRoleChange = z.output<typeof inputs.roleChange>;
type GroupRestore = z.output<typeof inputs.restore>;

/** The loss certificate of a group's last failover, with a line for each member. */
export interface GroupCertificate extends GroupCut {
  readonly members: readonly LossCertificate[];
}

export interface GroupInfo {
  readonly name: string;
  /** Null while the members at this site have different roles. */
  readonly role: TenantRole | null;
  readonly switchoverStatus: SwitchoverStatus;
  /** Every member is complete up to here. Null while one is missing or has no leader. */
  readonly syncScn: Scn | null;
  /** The members that this site has. */
  readonly members: readonly {
    readonly name: string;
    readonly role: TenantRole;
    readonly switchoverStatus: SwitchoverStatus;
    readonly roleEpoch: RoleEpoch;
    readonly syncScn: Scn | null;
    readonly readableScn: Scn | null;
  }[];
  readonly missing: readonly string[];
  readonly nextStep: string | null;
  readonly certificate: GroupCertificate | null;
}

export interface GroupOutcome {
  /** A member with an `error` has not finished, although the others have. */
  readonly members: readonly {
    readonly tenant: string;
    readonly steps: readonly StepReport[];
    readonly error?: ReturnType<ObError['toJSON']>;
  }[];
  /** Where a planned failover would cut. */
  readonly cut?: GroupCut;
  /** Present after a failover. */
  readonly certificate?: GroupCertificate;
}

export interface GroupOperations {
  /** All groups, or the one of that name. */
  groups(name: string | null): Promise<readonly GroupInfo[]>;
  /** Resolves when the members, and the standbys that follow them, know the group. May be repeated. */
  createGroup(request: z.output<typeof inputs.create>): Promise<void>;
  /** No tenant is dropped. */
  dropGroup(request: z.output<typeof inputs.drop>): Promise<void>;
  /** A progress report's `step` starts with the member's name. */
  changeGroupRole(request: GroupRoleChange, progress?: Progress): Promise<GroupOutcome>;
  restoreGroup(request: GroupRestore, progress?: Progress): Promise<{ readonly untilScn: Scn }>;
}

export const groupOperations = {
  'group-list': operation({
    summary: 'List the tenant groups, or show one, with their members and their last loss certificate.',
    input: z.strictObject({ name: name.nullable().default(null) }),
    changes: false,
    method: 'groups',
    parameters: input => [input.name],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'group-create': operation({
    summary: 'Give several tenants one role.',
    input: inputs.create,
    changes: true,
    method: 'createGroup',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'group-drop': operation({
    summary: 'Dissolve a group and keep its tenants.',
    input: inputs.drop,
    changes: true,
    method: 'dropGroup',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'group-role-change': operation({
    summary: 'Switch over, fail over, resume or roll back all members of a group as one decision.',
    input: inputs.roleChange,
    changes: true,
    method: 'changeGroupRole',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'group-restore': operation({
    summary: 'Restore several archives to one SCN, into a new group of standby tenants.',
    input: inputs.restore,
    changes: true,
    method: 'restoreGroup',
    parameters: request => [request],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
};
