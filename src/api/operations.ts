/**
 * The table of administrative operations. The HTTP routes, the forwarding between servers and the types of
 * the API client are all derived from it. To add an operation, add its method to `server-operations.ts` and
 * its row here, implement the method in `ops/root-handlers.ts` or `ops/tenant-handlers.ts`, and add a
 * command.
 *
 * Must never change a released row's name, method name or parameter order: the name is an HTTP route, and the
 * other two are sent between servers that may run different versions.
 */

import { z } from 'zod';
import { tenantCollations } from '../base/collations.ts';
import { localityLengthMax, verifyRateDefault, verifyRateMin } from '../base/limits.ts';
import { scn } from '../base/scalars.ts';
import { isTenantName } from '../base/tenant-name.ts';
import { tenantTokenName } from '../base/tenant-token.ts';
import type { CommandResult, RoleCommand } from '../role/commands.ts';
import type { ArbitrationRecords, ServerEventInfo } from './cluster/cluster-types.ts';
import { balanceOperations } from './cluster/balance-operations.ts';
import { changeOperations } from './changed-tenants.ts';
import { dataOperations } from './data-operations.ts';
import { moveOperations } from './site/move-operations.ts';
import { catalogueOperations } from './site/catalogue-types.ts';
import { eventFilter } from './cluster/event-filter.ts';
import { fleetOperations, proxyName } from './proxy/fleet-operations.ts';
import { autoFailoverOperations } from './site/auto-failover-types.ts';
import { groupOperations } from './site/group-types.ts';
import { openOperations } from './site/open-types.ts';
import { invitationOperations } from './site/invitation-operations.ts';
import { type JobFilter, type JobPage, jobInputs } from './cluster/job-types.ts';
import { parameterNames } from './cluster/parameters.ts';
import { protectionInput } from './site/protection-types.ts';
import { failoverOverrides, siteInputs } from './site/site-types.ts';
import { type SignUpCalls, signUpOperations } from './sign-up.ts';
import type { Progress, SilentSite } from './tenant-types.ts';
import { type TenantTokenInfo, tokenScopes } from './cluster/token-types.ts';
import { type ForwardedRoute, operation } from './operation-row.ts';
import type { ServerOperations } from './server-operations.ts';

export type { ForwardedRoute, ServerOperations };

type Defined<Fields> = { [Key in keyof Fields]: Exclude<Fields[Key], undefined> };

/** Drops undefined fields: zod types an optional field as `T | undefined`, which the methods do not take. */
const defined = <Fields extends object>(fields: Fields): Defined<Fields> =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<Fields>;

const name = z.string().min(1).max(64);
const tokenName = z
  .string()
  .regex(
    /^[A-Za-z0-9][A-Za-z0-9_.@-]{0,63}$/,
    'must be 1 to 64 letters, digits, "_", ".", "@" or "-", and start with a letter or digit',
  );
/** Without it, a token does not expire. */
const tokenValidMs = z.int().min(1).max(315_360_000_000, 'must be at most 3650 days').optional();
const tenantToken = z.strictObject({
  tenant: name,
  name: z
    .string()
    .regex(tenantTokenName, 'must be 1 to 64 letters, digits, "_" or "-", and start with a letter or digit'),
});
const sourceText = z.string().max(4096);
const scnValue = z.int().min(0);
/** The cluster address of a server, as host:port. */
const server = z.string().min(3).max(255);
const placement = {
  locality: z.string().min(1).max(localityLengthMax).optional(),
  primaryZone: z.string().min(1).max(localityLengthMax).optional(),
  arbitration: z.boolean().optional(),
};

// The usual pairs of `input` and `parameters`.
const noInput = { input: z.strictObject({}), parameters: (): [] => [] };
const tenantOnly = {
  input: z.strictObject({ name }),
  parameters: (body: { name: string }): [string] => [body.name],
};
const serverOnly = {
  input: z.strictObject({ server }),
  parameters: (body: { server: string }): [string] => [body.server],
};
const wholeBody = <Input extends z.ZodType>(input: Input) => ({
  input,
  parameters: (body: z.output<Input>): [z.output<Input>] => [body],
});

export const operations = {
  'tenant-list': operation({
    summary: 'List all tenants with their role, log position and lag.',
    ...noInput,
    changes: false,
    method: 'tenants',
    route: { runsAt: 'here' },
  }),
  'tenant-show': operation({
    summary: 'Show the role, log position, lag and archive state of one tenant.',
    ...tenantOnly,
    changes: false,
    method: 'tenant',
    route: { runsAt: 'here' },
  }),
  'tenant-create': operation({
    summary: 'Create an empty primary tenant.',
    input: z.strictObject({
      name,
      ifNotExists: z.boolean().default(false),
      pageBytes: z.int().min(512).max(65_536).optional(),
      autoVacuum: z.boolean().optional(),
      collation: z.enum(tenantCollations).optional(),
      dialect: z.enum(['mysql', 'sqlite']).optional(),
      rootPassword: z.string().max(256).optional(),
      ...placement,
    }),
    changes: true,
    method: 'createTenant',
    parameters: input => [defined(input)],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'tenant-adopt': operation({
    summary: 'Create a primary tenant from an uploaded SQLite database.',
    input: z.strictObject({
      name,
      rootPassword: z.string().max(256).default(''),
      upload: z.strictObject({ id: name, node: name }),
      origin: z.string().max(128).optional(),
      foreignKeys: z.enum(['on', 'off']).optional(),
      ...placement,
    }),
    changes: true,
    method: 'adoptTenant',
    parameters: input => [defined(input)],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'tenant-alter': operation({
    summary: 'Change the locality, primary zone or arbitration setting of a tenant.',
    input: z.strictObject({ name, ...placement }),
    changes: true,
    method: 'alterTenant',
    parameters: ({ name, ...changes }) => [name, defined(changes)],
    route: { runsAt: 'root', arity: 2, repeatable: false, wakes: 'serving' },
  }),
  'tenant-transfer-leader': operation({
    summary: 'Move the leader of a tenant to another full replica.',
    input: z.strictObject({ name, server }),
    changes: true,
    method: 'transferLeader',
    parameters: ({ name, server }) => [name, server],
    route: { runsAt: 'root', arity: 2, repeatable: true, wakes: 'serving' },
  }),
  'tenant-jobs': operation({
    summary: 'List running and finished locality changes.',
    ...noInput,
    changes: false,
    method: 'tenantJobs',
    route: { runsAt: 'root', arity: 0, repeatable: true },
  }),
  'cluster-status': operation({
    summary: 'Show the servers, tenants and replicas of the cluster.',
    ...noInput,
    changes: false,
    method: 'cluster',
    route: { runsAt: 'here' },
  }),
  'cluster-bootstrap': operation({
    summary: 'Form a new cluster from waiting servers.',
    input: z.strictObject({ servers: z.array(server).min(1).max(256).readonly() }),
    changes: true,
    method: 'bootstrap',
    parameters: ({ servers }) => [servers],
    route: { runsAt: 'here' },
  }),
  'cluster-add-server': operation({
    summary: 'Add a waiting server to the cluster.',
    input: z.strictObject({ server, zone: z.string().min(1).max(64).nullable().default(null) }),
    changes: true,
    method: 'addServer',
    parameters: ({ server, zone }) => [server, zone],
    route: { runsAt: 'root', arity: 2, repeatable: false },
  }),
  'cluster-remove-server': operation({
    summary: 'Move all replicas off a server and remove it from the cluster.',
    ...serverOnly,
    changes: true,
    method: 'removeServer',
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'cluster-stop-server': operation({
    summary: 'Move all leaders off a server for maintenance.',
    ...serverOnly,
    changes: true,
    method: 'stopServer',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'cluster-start-server': operation({
    summary: 'Allow a stopped server to host leaders again, or cancel its removal.',
    ...serverOnly,
    changes: true,
    method: 'startServer',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'cluster-accept-clock': operation({
    summary: 'Make a server follow its system clock at once, after that clock was corrected by a step.',
    input: z.strictObject({ server: server.nullable().default(null) }),
    changes: true,
    method: 'acceptClock',
    parameters: body => [body.server],
    route: { runsAt: 'here' },
  }),
  'cluster-arbiter-add': operation({
    summary: 'Register an arbiter as the arbitration service of the cluster.',
    ...serverOnly,
    changes: true,
    method: 'addArbiter',
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'cluster-arbiter-replace': operation({
    summary: 'Replace the arbiter for every tenant that uses it.',
    input: z.strictObject({ old: server, server }),
    changes: true,
    method: 'replaceArbiter',
    parameters: ({ old, server }) => [old, server],
    route: { runsAt: 'root', arity: 2, repeatable: false },
  }),
  'cluster-arbiter-remove': operation({
    summary: 'Remove the arbitration service from the cluster.',
    ...serverOnly,
    changes: true,
    method: 'removeArbiter',
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'cluster-arbiter-status': operation({
    summary: 'Show the arbiter, its connectivity and the tenants that use it.',
    ...noInput,
    changes: false,
    method: 'arbitration',
    route: { runsAt: 'here' },
  }),
  'cluster-events': operation({
    summary: 'List each degrade and upgrade, and the newest other events, oldest first.',
    ...noInput,
    changes: false,
    method: 'serverEvents',
    route: { runsAt: 'here' },
  }),
  'event-list': operation({
    summary: 'List the newest events and audit records that match a filter, oldest first.',
    input: eventFilter,
    changes: false,
    method: 'latestEvents',
    parameters: filter => [filter],
    route: { runsAt: 'here' },
  }),
  'proxy-forget': operation({
    summary: 'Stop reporting a proxy that was removed for good.',
    input: z.strictObject({ proxy: proxyName }),
    changes: true,
    method: 'forgetProxy',
    parameters: ({ proxy }) => [proxy],
    route: { runsAt: 'here' },
  }),
  'proxy-key': operation({
    summary: 'Show the secret key with which a proxy logs in to the servers of this site.',
    ...noInput,
    // Not for holders of a read token, and to be audited.
    changes: true,
    method: 'proxyKey',
    route: { runsAt: 'here' },
  }),
  'cluster-set': operation({
    summary: 'Set a cluster or tenant parameter.',
    input: z.strictObject({
      parameter: z.enum(parameterNames),
      value: z.string().min(1).max(256),
      tenant: name.nullable().default(null),
    }),
    changes: true,
    method: 'setParameter',
    parameters: ({ parameter, value, tenant }) => [parameter, value, tenant],
    route: { runsAt: 'root', arity: 3, repeatable: true },
  }),
  'token-list': operation({
    summary: 'List the named API tokens, without their secrets.',
    ...noInput,
    changes: false,
    method: 'tokens',
    route: { runsAt: 'here' },
  }),
  'token-create': operation({
    summary: 'Create an API token for all servers of the cluster, and return its secret once.',
    input: z
      .strictObject({
        name: tokenName,
        scope: z.enum(tokenScopes).default('read'),
        validMs: tokenValidMs,
        template: name.refine(isTenantName, 'must be the name of a tenant').optional(),
      })
      .refine(
        input => (input.scope === 'sign-up') === (input.template !== undefined),
        'the scope sign-up requires a template, and no other scope takes one',
      ),
    changes: true,
    method: 'createToken',
    parameters: ({ name, scope, validMs, template }) => [name, scope, validMs, template],
    route: { runsAt: 'here' },
  }),
  'token-revoke': operation({
    summary: 'Revoke an API token and end the dashboard sessions that it opened.',
    input: z.strictObject({ name: tokenName }),
    changes: true,
    method: 'revokeToken',
    parameters: ({ name }) => [name],
    route: { runsAt: 'here' },
  }),
  'tenant-token-list': operation({
    summary: "List a tenant's tokens for the libSQL protocol, without their secrets.",
    input: z.strictObject({ tenant: name }),
    changes: false,
    method: 'tenantTokens',
    parameters: ({ tenant }) => [tenant],
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true },
  }),
  'tenant-token-create': operation({
    summary: 'Create a token with which libSQL clients use one tenant, and return its secret once.',
    input: tenantToken.extend({ readOnly: z.boolean().default(false), validMs: tokenValidMs }),
    changes: true,
    method: 'createTenantToken',
    parameters: ({ tenant, validMs, ...token }) => [tenant, token, validMs],
    route: { runsAt: 'here' },
  }),
  'tenant-token-revoke': operation({
    summary: "Revoke a tenant's token and end its sessions.",
    input: tenantToken,
    changes: true,
    method: 'revokeTenantToken',
    parameters: ({ tenant, name }) => [tenant, name],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
  'tenant-drop': operation({
    summary: 'Delete a tenant and its data from every server of the cluster.',
    input: z.strictObject({
      name,
      force: z.boolean().default(false),
      ifExists: z.boolean().default(false),
      withStandbys: z.boolean().optional(),
    }),
    changes: true,
    method: 'dropTenant',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'root', arity: 2, repeatable: false, wakes: 'followed', wakesUnless: 'force' },
  }),
  'tenant-open': operation({
    summary: 'Retry a tenant that failed to open, or skip the restart check of a primary.',
    ...tenantOnly,
    changes: true,
    method: 'openTenant',
    route: { runsAt: 'here' },
  }),
  'standby-forget': operation({
    summary: 'Unregister a standby site that is permanently gone.',
    input: z.strictObject({ name, site: z.string().min(1).max(64) }),
    changes: true,
    method: 'forgetFollower',
    parameters: ({ name, site }) => [name, site],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, wakes: 'followed' },
  }),
  'tenant-protection': operation({
    summary: 'Set the protection mode of a primary tenant.',
    input: z.strictObject({
      name,
      ...protectionInput,
      standby: z.string().min(1).max(64).optional(),
    }),
    changes: true,
    method: 'setProtection',
    parameters: ({ name, ...order }) => [name, order],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: true },
  }),
  'tenant-protection-inherit': operation({
    summary: "Make a primary tenant follow its pairing's protection policy again.",
    input: z.strictObject({ name }),
    changes: true,
    method: 'inheritProtection',
    parameters: ({ name }) => [name, null],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: true },
  }),
  'protection-policy': operation({
    summary: 'Set the protection mode of all present and future tenants of a pairing.',
    ...wholeBody(siteInputs.policy),
    changes: true,
    method: 'setProtectionPolicy',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'tenant-checkpoint': operation({
    summary: 'Checkpoint the WAL of a tenant into its database file.',
    ...tenantOnly,
    changes: true,
    method: 'checkpoint',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true },
  }),
  verify: operation({
    summary: 'Compare the pages of all replicas and standbys of a tenant.',
    input: z.strictObject({ name, bytesPerSecond: z.int().min(verifyRateMin).default(verifyRateDefault) }),
    changes: false,
    method: 'verify',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: true, wakes: 'followed', demand: 'guest' },
  }),
  'standby-create': operation({
    summary: 'Create a standby tenant from a primary or an archive.',
    input: z.strictObject({
      name,
      source: sourceText,
      ifNotExists: z.boolean().default(false),
      ...placement,
    }),
    changes: true,
    method: 'createStandbyTenant',
    parameters: input => [defined(input)],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'standby-source': operation({
    summary: 'Set or clear the log restore source of a standby.',
    input: z.strictObject({ name, source: sourceText }),
    changes: true,
    method: 'setLogRestoreSource',
    parameters: ({ name, source }) => [name, source],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, wakes: 'following' },
  }),
  'standby-recover': operation({
    summary: 'Set the point up to which a standby applies log.',
    input: z.strictObject({
      name,
      until: z.union([z.literal('unlimited'), z.literal('cancel'), scnValue]),
    }),
    changes: true,
    method: 'recoverStandby',
    parameters: ({ name, until }) => [
      name,
      typeof until === 'number' ? { kind: 'scn', scn: scn(until) } : { kind: until },
    ],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, wakes: 'following' },
  }),
  'archive-dest': operation({
    summary: 'Set or clear the archive destination of a tenant.',
    input: z.strictObject({ name, dest: sourceText }),
    changes: true,
    method: 'setLogArchiveDest',
    parameters: ({ name, dest }) => [name, dest],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
  'archive-state': operation({
    summary: 'Pause or resume archiving.',
    input: z.strictObject({ name, state: z.enum(['ENABLE', 'DEFER']) }),
    changes: true,
    method: 'setLogArchiveDestState',
    parameters: ({ name, state }) => [name, state],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
  'archive-start': operation({
    summary: 'Start archiving the log of a tenant.',
    ...tenantOnly,
    changes: true,
    method: 'archivelog',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: false },
  }),
  'archive-stop': operation({
    summary: 'Stop archiving the log of a tenant.',
    ...tenantOnly,
    changes: true,
    method: 'noarchivelog',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: false },
  }),
  'archive-list': operation({
    summary: 'List the base backups of a tenant and the time ranges that can be restored.',
    ...tenantOnly,
    changes: false,
    method: 'listArchive',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true },
  }),
  'archive-verify': operation({
    summary: 'Read the whole archive of a tenant and report gaps and damage.',
    ...tenantOnly,
    changes: false,
    method: 'verifyArchive',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true, demand: 'guest' },
  }),
  'archive-purge': operation({
    summary: 'Delete base backups and archived log outside the retention window.',
    input: z.strictObject({ name, keepMs: z.int().min(0), planOnly: z.boolean().default(false) }),
    changes: true,
    method: 'purgeArchive',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, demand: 'guest' },
  }),
  backup: operation({
    summary: 'Take a base backup of a running tenant.',
    input: z.strictObject({ name, dest: sourceText.optional() }),
    changes: true,
    method: 'backup',
    parameters: ({ name, ...options }) => [name, defined(options)],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, wakes: 'following', demand: 'guest' },
  }),
  restore: operation({
    summary: 'Restore a base backup and archived log into a new standby tenant.',
    input: z.strictObject({ name, from: sourceText, untilScn: scnValue.optional(), ...placement }),
    changes: true,
    method: 'restore',
    parameters: ({ untilScn, ...rest }) => [
      { ...defined(rest), ...(untilScn === undefined ? {} : { untilScn: scn(untilScn) }) },
    ],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'restore-test': operation({
    summary: 'Restore the archive of a tenant into a scratch copy, check the copy and delete it.',
    ...tenantOnly,
    changes: true,
    method: 'restoreTest',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true, demand: 'guest' },
  }),
  'expire-cells': operation({
    summary: "Delete the cells of the table API that exceed their family's TTL or number of versions.",
    ...tenantOnly,
    changes: true,
    method: 'expireCells',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true, demand: 'guest' },
  }),
  jobs: operation({
    summary: 'List the background jobs with their schedules and last runs.',
    ...wholeBody(jobInputs.list),
    changes: false,
    method: 'jobs',
    route: { runsAt: 'here' },
  }),
  'job-history': operation({
    summary: 'List the runs of background jobs, newest first.',
    ...wholeBody(jobInputs.history),
    changes: false,
    method: 'jobHistory',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'job-run': operation({
    summary: 'Queue a run of a background job.',
    input: jobInputs.run,
    changes: true,
    method: 'runJob',
    parameters: ({ kind, tenant }) => [kind, tenant],
    route: { runsAt: 'root', arity: 2, repeatable: false },
  }),
  'job-schedule': operation({
    summary: 'Set the schedule of a background job for a tenant or for the site.',
    input: jobInputs.schedule,
    changes: true,
    method: 'scheduleJob',
    parameters: ({ kind, tenant, schedule }) => [kind, tenant, schedule],
    route: { runsAt: 'root', arity: 3, repeatable: true },
  }),
  'job-pause': operation({
    summary: 'Pause scheduled runs of background jobs.',
    ...wholeBody(jobInputs.selection),
    changes: true,
    method: 'pauseJobs',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'job-resume': operation({
    summary: 'Resume scheduled runs of background jobs.',
    ...wholeBody(jobInputs.selection),
    changes: true,
    method: 'resumeJobs',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'switchover-to-standby': operation({
    summary: 'Demote a primary: the first half of a switchover.',
    input: z.strictObject({ name, verify: z.boolean().default(false) }),
    changes: true,
    method: 'switchoverToStandby',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, wakes: 'followed' },
  }),
  'switchover-to-primary': operation({
    summary: 'Promote a standby whose primary was demoted: the second half of a switchover.',
    input: z.strictObject({ name, verify: z.boolean().default(false) }),
    changes: true,
    method: 'switchoverToPrimary',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
  switchover: operation({
    summary: 'Swap the roles of a standby and its primary without data loss.',
    input: z.strictObject({ name, planOnly: z.boolean().default(false) }),
    changes: true,
    method: 'switchover',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
  failover: operation({
    summary: 'Promote a standby after its primary has failed.',
    input: z.strictObject({
      name,
      maxLagMs: z.int().min(0).nullable().default(null),
      force: z.boolean().default(false),
      overrides: failoverOverrides.default([]),
      verify: z.boolean().default(false),
    }),
    changes: true,
    method: 'activateStandby',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, wakes: 'leading' },
  }),
  resume: operation({
    summary: 'Finish an interrupted role change.',
    ...tenantOnly,
    changes: true,
    method: 'resume',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: false, wakes: 'leading' },
  }),
  rollback: operation({
    summary: 'Undo a switchover whose new primary has not opened yet.',
    ...tenantOnly,
    changes: true,
    method: 'rollback',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: false, wakes: 'leading' },
  }),
  'site-status': operation({
    summary: 'Show the pairings and the default archive of the site, and what they still need.',
    ...noInput,
    changes: false,
    method: 'site',
    route: { runsAt: 'root', arity: 0, repeatable: true },
  }),
  'site-role-change': operation({
    summary: 'Switch over, fail over, resume or roll back every tenant that matches a pattern.',
    ...wholeBody(siteInputs.roleChange),
    changes: true,
    method: 'changeRoles',
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'site-restore': operation({
    summary:
      'Restore the living tenants of an archive at an empty site, and optionally take the archive over.',
    ...wholeBody(siteInputs.restore),
    changes: true,
    method: 'restoreSite',
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'standby-credential': operation({
    summary: 'Return the secret with which another site can follow every tenant of this one.',
    ...wholeBody(siteInputs.pairing),
    changes: true,
    method: 'issueCredential',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'standby-follow': operation({
    summary: 'Make this site the standby of every matching tenant of another site or an archive.',
    ...wholeBody(siteInputs.follow),
    changes: true,
    method: 'follow',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'standby-unfollow': operation({
    summary: 'End a pairing and revoke its credential at this site.',
    ...wholeBody(siteInputs.pairing),
    changes: true,
    method: 'unpair',
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'archive-accept': operation({
    summary: 'Use a location as it is now, in place of the archive that this site knew there.',
    ...wholeBody(siteInputs.acceptedArchive),
    changes: true,
    method: 'acceptArchive',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  'archive-default': operation({
    summary: 'Set or clear the archive of every primary that has none.',
    ...wholeBody(siteInputs.defaultArchive),
    changes: true,
    method: 'setDefaultArchive',
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
  reinstate: operation({
    summary: 'Save the diverged data of a tenant, rewind it and make it follow its primary.',
    input: z.strictObject({ name, source: sourceText.default(''), planOnly: z.boolean().default(false) }),
    changes: true,
    method: 'reinstate',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'root', arity: 2, repeatable: true, wakes: 'leading' },
  }),
  drill: operation({
    summary: 'Open a scratch copy of a standby for writes, check it and delete it.',
    input: z.strictObject({ name, checks: z.array(z.string().min(1).max(4096)).max(32).default([]) }),
    changes: true,
    method: 'drill',
    parameters: ({ name, ...options }) => [name, options],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: true, wakes: 'following', demand: 'guest' },
  }),
  'role-history': operation({
    summary: 'List the latest role changes of a tenant, with their steps.',
    ...tenantOnly,
    changes: false,
    method: 'roleHistory',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true, wakes: 'leading' },
  }),
  certificate: operation({
    summary: 'Show the loss certificate of the last failover.',
    ...tenantOnly,
    changes: false,
    method: 'lossCertificate',
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true, wakes: 'leading' },
  }),
  ...invitationOperations,
  ...autoFailoverOperations,
  ...fleetOperations,
  ...groupOperations,
  ...openOperations,
  ...changeOperations,
  ...catalogueOperations,
  ...moveOperations,
  ...dataOperations,
  ...signUpOperations,
  ...balanceOperations,
};

/** Calls that only servers make, as part of an operation that runs `here`. */
export interface InternalCalls extends SignUpCalls {
  /** The jobs of the tenants whose id is greater than `after`. */
  jobPage(filter: JobFilter, after: number): Promise<JobPage>;
  arbitrationFacts(): Promise<ArbitrationRecords>;
  /** One page of the events after the given id, oldest first. */
  serverEvents(after: number): Promise<readonly (ServerEventInfo & { readonly id: number })[]>;
  openTenant(name: string): Promise<void>;
  /** The secret travels in the call, which is encrypted, and not in a response. */
  storeTenantToken(tenant: string, token: TenantTokenInfo, secret: string): Promise<void>;
  /** Runs one command of a group at a member. */
  memberCommand(
    tenant: string,
    command: RoleCommand,
    silent: SilentSite | null,
    progress?: Progress,
  ): Promise<CommandResult>;
  /** Why a standby of the tenant cannot join a group, or has not stored group `joined`. Otherwise null. */
  memberStandbys(tenant: string, joined: string | null): Promise<string | null>;
}

export const internalRoutes = {
  jobPage: { runsAt: 'root', arity: 2, repeatable: true },
  arbitrationFacts: { runsAt: 'root', arity: 0, repeatable: true },
  serverEvents: { runsAt: 'root', arity: 1, repeatable: true },
  openTenant: { runsAt: 'tenant-leader', arity: 1, repeatable: false, wakes: 'leading' },
  storeTenantToken: { runsAt: 'tenant-leader', arity: 3, repeatable: false },
  createFromTemplate: { runsAt: 'root', arity: 1, repeatable: true },
  stageTemplate: { runsAt: 'tenant-leader', arity: 2, repeatable: true },
  createBranch: { runsAt: 'root', arity: 1, repeatable: true },
  stageBranch: { runsAt: 'tenant-leader', arity: 3, repeatable: true },
  memberCommand: { runsAt: 'tenant-leader', arity: 3, repeatable: false, wakes: 'leading' },
  memberStandbys: { runsAt: 'tenant-leader', arity: 2, repeatable: true, wakes: 'followed' },
} as const satisfies { [M in keyof InternalCalls]: ForwardedRoute<Parameters<InternalCalls[M]>['length']> };

type Rows = typeof operations;

export type OperationName = keyof Rows;
export type OperationInput<Name extends OperationName> = z.input<Rows[Name]['input']>;
export type OperationResult<Name extends OperationName> = Awaited<
  ReturnType<ServerOperations[Rows[Name]['method']]>
>;

export type OperationsAt<Place> = Pick<
  ServerOperations,
  Extract<Rows[OperationName], { route: { runsAt: Place } }>['method']
>;

export type RootOperations = OperationsAt<'root'> &
  Pick<
    InternalCalls,
    'jobPage' | 'arbitrationFacts' | 'serverEvents' | 'createFromTemplate' | 'createBranch'
  >;
export type LeaderOperations = OperationsAt<'tenant-leader'> &
  Pick<
    InternalCalls,
    'openTenant' | 'storeTenantToken' | 'stageTemplate' | 'stageBranch' | 'memberCommand' | 'memberStandbys'
  >;

export const isOperationName = (text: string): text is OperationName => Object.hasOwn(operations, text);

/** Calls the method of an operation. `input` must be the output of the row's `input` schema. */
export function runOperation(
  target: ServerOperations,
  operationName: OperationName,
  input: unknown,
  progress: Progress,
): Promise<unknown> {
  const { method, parameters } = operations[operationName];
  return Reflect.apply(target[method], target, [...parameters(input as never), progress]) as Promise<unknown>;
}
