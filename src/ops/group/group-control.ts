/**
 * The operations on tenant groups, and the driver of `role/group/role-change.ts`. Runs while this server
 * leads the root service, and ends the role changes that a failed command or an earlier leader left behind.
 */
import type { GroupOperations, GroupOutcome, GroupRoleChange } from '../../api/site/group-types.ts';
import type { InternalCalls, ServerOperations } from '../../api/operations.ts';
import type { Progress, SilentSite } from '../../api/tenant-types.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { type Scn, scn, type TenantId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { isTenantName } from '../../base/tenant-name.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { Random } from '../../platform/random.ts';
import type { CommandResult, RoleCommand } from '../../role/commands.ts';
import type { Outcome } from '../../role/core.ts';
import { type ArchivedEpoch, restorableScn } from '../../role/group/cut.ts';
import {
  type GroupDefinition,
  isSameGroup,
  membershipOf,
  withoutGroup,
} from '../../role/group/membership.ts';
import {
  abandonSwitchover,
  changeGroup,
  completeDecision,
  type GroupEffect,
  type GroupOrder,
  type GroupProcedure,
  isDecided,
} from '../../role/group/role-change.ts';
import { isPrimaryAtRest } from '../../role/protection/record.ts';
import { isUndecidedSwitchover } from '../../role/recovery.ts';
import { holdsWrites, primarySiteOf, primarySiteText, type RoleRow } from '../../role/row.ts';
import { stepReport } from '../../role/steps.ts';
import type { GroupTable } from '../../sys/group-table.ts';
import { certificateOf, groupInfo } from './group-info.ts';
import { recoveryIdleMs, recoveryPauseMs, standbyPollMs, standbyWaitMs, storeAttemptsMax } from './limits.ts';

export interface GroupControlOptions {
  readonly table: Pick<GroupTable, 'rows' | 'tenant' | 'store'>;
  readonly operations: Pick<ServerOperations, 'tenants' | 'restore' | 'dropTenant'> &
    Pick<InternalCalls, 'memberCommand' | 'memberStandbys'>;
  readonly hasNetworkSource: (id: TenantId) => Promise<boolean>;
  readonly inspectArchive: (location: string, until: Scn | null) => Promise<readonly ArchivedEpoch[]>;
  readonly reached: (point: string) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly onFatal: (error: unknown) => void;
}

/** `silent`: see `FailoverOptions`. */
export type GroupRequest = GroupRoleChange &
  Pick<GroupOrder, 'automatic' | 'decidedAt'> & { readonly silent?: SilentSite };

const silent: Progress = () => {};

const ofMember =
  (tenant: string, progress: Progress): Progress =>
  report =>
    progress({ ...report, step: `${tenant} ${report.step}` });

const refused = (what: string, group: string, why: string, next: string): ObError =>
  new ObError('OBS_GROUP_REFUSED', { what, group, why, next });

export class GroupControl {
  readonly #options: GroupControlOptions;
  readonly #recovery: Periodic;
  readonly #running = new Set<GroupOrder>();
  /** Two creations of one name may have no row in common, so the transaction would not notice the other. */
  readonly #creations = new SerialQueue();

  readonly operations: GroupOperations = {
    groups: async name => {
      const rows = await this.#options.table.rows(name);
      if (name !== null && rows.length === 0) throw new ObError('OBS_GROUP_UNKNOWN', { group: name });
      const tenants = rows.length === 0 ? [] : await this.#options.operations.tenants();
      const byName = new Map(tenants.map(info => [info.name, info]));
      return [...Map.groupBy(rows, ({ group }) => group?.name).values()].map(each => groupInfo(each, byName));
    },
    createGroup: ({ name, members }) => this.#creations.run(() => this.#create(name, members)),
    dropGroup: ({ name, force }) => this.#drop(name, force),
    changeGroupRole: (request, progress) => this.change(request, progress),
    restoreGroup: (request, progress = silent) => this.#restore(request, progress),
  };

  constructor(options: GroupControlOptions) {
    this.#options = options;
    this.#recovery = new Periodic(options.clock, null, () => this.#recover(), options.onFatal);
    this.#recovery.wake();
  }

  stop(): void {
    this.#recovery.stop();
  }

  async change(request: GroupRequest, progress: Progress = silent): Promise<GroupOutcome> {
    const { table, random } = this.#options;
    const { name, kind, planOnly } = request;
    if (planOnly && (kind === 'resume' || kind === 'rollback'))
      throw refused(`plan the ${kind} of`, name, 'it has no plan', `see obstandby group show ${name}`);
    const order = { ...request, operationId: random.uuid() };
    this.#running.add(order);
    // A decision may be stored although the transaction, or a member, reported an error.
    const result = await this.#run(name, changeGroup(order), progress, request.silent).finally(() => {
      this.#running.delete(order);
      this.#recovery.wake();
    });
    const rows = !planOnly && (kind === 'failover' || kind === 'resume') ? await table.rows(name) : [];
    const certificate = certificateOf(rows.filter(({ opening }) => opening?.kind === 'activate'));
    const members = result.members.map(({ error, ...rest }) => ({
      ...rest,
      ...(error && { error: error.toJSON() }),
    }));
    return { ...result, members, ...(certificate && { certificate }) };
  }

  /**
   * A member that a forced failover left behind must get no standby here. That standby would confirm its old
   * primary, which would then accept writes beside the promoted members (Y1). Throws OBS_GROUP_REFUSED.
   */
  async refuseLeftMember(name: string): Promise<void> {
    for (const row of await this.#options.table.rows(null)) {
      const { tenant, group } = row;
      if (tenant === name || !holdsWrites(row) || !group?.members.some(member => member.name === name))
        continue;
      const next = `to use ${name} at the other site by itself, run obstandby group drop ${group.name} at this one`;
      throw refused(`add a standby of ${name} to`, group.name, `${tenant} is primary at this site`, next);
    }
  }

  async #recover(): Promise<number | null> {
    try {
      const all = await this.#options.table.rows(null);
      const unfinished = all.filter(row => isDecided(row) || isUndecidedSwitchover(row));
      const groups = Map.groupBy(unfinished, ({ group }) => group?.name ?? '');
      await Promise.all([...groups].map(([name, rows]) => this.#recoverGroup(name, rows)));
      if (groups.size > 0) return recoveryPauseMs;
      // A standby may still begin the switchover of a command that has already given up on it.
      return all.every(holdsWrites) ? null : recoveryIdleMs;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return recoveryPauseMs;
    }
  }

  async #recoverGroup(name: string, rows: readonly RoleRow[]): Promise<void> {
    if (rows.some(isDecided)) await this.#run(name, completeDecision(name), silent);
    else if (![...this.#running].some(order => order.name === name))
      await this.#run(name, abandonSwitchover(name, rows), silent);
  }

  async #run<T>(
    name: string,
    procedure: GroupProcedure<T>,
    progress: Progress,
    site?: SilentSite,
  ): Promise<T> {
    const { table, reached } = this.#options;
    const perform = async (effect: GroupEffect): Promise<unknown> => {
      if (effect.kind === 'load') return table.rows(name);
      if (effect.kind === 'command')
        return Promise.all(
          effect.commands.map(({ tenant, command }) => this.#command(tenant, command, progress, site)),
        );
      if (!(await table.store(effect.changes))) return false;
      reached(`group:${effect.what}`);
      for (const { next, journal } of effect.changes)
        for (const entry of journal) ofMember(next.tenant, progress)(stepReport(entry));
      return true;
    };
    let next = procedure.next();
    while (next.done !== true) next = procedure.next(await perform(next.value));
    return next.value;
  }

  async #command(
    tenant: string,
    command: RoleCommand,
    progress: Progress = silent,
    site?: SilentSite,
  ): Promise<Outcome<CommandResult>> {
    const named = ofMember(tenant, progress);
    try {
      return {
        kind: 'ok',
        value: await this.#options.operations.memberCommand(tenant, command, site ?? null, named),
      };
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return { kind: 'failed', error };
    }
  }

  /** Throws the first error, once all members have responded. */
  async #commandAll(tenants: readonly string[], command: RoleCommand): Promise<void> {
    for (const outcome of await Promise.all(tenants.map(tenant => this.#command(tenant, command))))
      if (outcome.kind === 'failed') throw outcome.error;
  }

  #mustBeValid(what: string, name: string, members: readonly string[]): void {
    if (!isTenantName(name))
      throw refused(what, name, 'its name is not valid', 'choose a name that a tenant could have');
    if (new Set(members).size < members.length)
      throw refused(what, name, 'a member is named twice', 'name each once');
  }

  async #create(name: string, members: readonly string[], restoredScn?: Scn): Promise<void> {
    const { table, hasNetworkSource } = this.#options;
    this.#mustBeValid('create', name, members);
    const tenants = await Promise.all(members.toSorted().map(member => table.tenant(member)));
    const rows = tenants.map(({ row }) => row);
    const told = { name, members: rows.map(({ tenant, incarnation }) => ({ name: tenant, incarnation })) };
    for (const { tenant, group } of [...rows, ...(await table.rows(name))])
      if (group !== undefined && !isSameGroup(group, told))
        throw refused(
          'create',
          name,
          `${tenant} belongs to group ${group.name}`,
          `run obstandby group drop ${group.name}`,
        );
    if (rows.some(({ role }) => role === 'PRIMARY')) return this.#createAtPrimary(told);
    // A standby of an archive cannot be told by its primary.
    for (const { id, row } of tenants)
      if (row.group === undefined && (await hasNetworkSource(id)))
        throw refused(
          'create',
          name,
          `${row.tenant} is a standby here`,
          `run the command at ${primarySiteText(primarySiteOf(row))}`,
        );
    await this.#commandAll(members, { kind: 'membership', told, ...(restoredScn && { restoredScn }) });
  }

  async #createAtPrimary(group: GroupDefinition): Promise<void> {
    const { name } = group;
    const members = group.members.map(member => member.name);
    const { table } = this.#options;
    const load = async (): Promise<RoleRow[]> => {
      const rows = await Promise.all(members.map(async member => (await table.tenant(member)).row));
      const other = rows.find(
        (row, index) =>
          !isPrimaryAtRest(row) ||
          row.incarnation !== group.members[index]?.incarnation ||
          !isSameGroup(row.group ?? group, group),
      );
      if (other === undefined) return rows.filter(row => row.group === undefined);
      const site = primarySiteOf(other);
      const state =
        site === undefined ? 'not primary at this site, or is being changed' : `primary at ${site}`;
      const why = `${other.tenant} is ${state}`;
      throw refused(
        'create',
        name,
        why,
        `see obstandby status ${other.tenant}; all members must be primary at one site`,
      );
    };
    await load();
    await this.#awaitStandbys('create', group, null);
    await this.#update('create', name, load, row => ({ ...row, group: membershipOf(group, scn(0)) }));
    await this.#commandAll(members, { kind: 'membership' });
    await this.#awaitStandbys('finish creating', group, name);
  }

  /** Waits until every standby that a member knows of could join the group or, with `joined`, has. */
  async #awaitStandbys(
    what: string,
    { name, members }: GroupDefinition,
    joined: string | null,
  ): Promise<void> {
    const { operations, clock } = this.#options;
    const deadline = clock.now() + standbyWaitMs;
    for (const member of members) {
      for (;;) {
        const why = await operations.memberStandbys(member.name, joined);
        if (why === null) break;
        const forget = `If that site is gone for good: obstandby standby forget ${member.name} --site SITE`;
        if (clock.now() >= deadline)
          throw refused(what, name, why, `correct that, and repeat the command. ${forget}`);
        await sleep(clock, standbyPollMs);
      }
    }
  }

  /** Changes the rows in one transaction, and returns them as they were. */
  async #update(
    what: string,
    name: string,
    load: () => Promise<readonly RoleRow[]>,
    build: (row: RoleRow) => RoleRow,
  ): Promise<readonly RoleRow[]> {
    for (let attempt = 0; attempt < storeAttemptsMax; attempt += 1) {
      const rows = await load();
      const changes = rows.map(row => ({
        expected: row,
        next: { ...build(row), revision: row.revision + 1 },
        journal: [],
      }));
      if (await this.#options.table.store(changes)) return rows;
    }
    throw refused(what, name, 'its members keep changing', 'repeat the command');
  }

  async #drop(name: string, force: boolean): Promise<void> {
    const { table, hasNetworkSource } = this.#options;
    const load = async (): Promise<RoleRow[]> => {
      const rows = await table.rows(name);
      if (rows.length === 0) throw new ObError('OBS_GROUP_UNKNOWN', { group: name });
      for (const row of force ? [] : rows) {
        const { tenant, role, operation, sealed } = row;
        const orForce = 'With --force, its members can end up primary at different sites';
        if (operation !== null || sealed !== null)
          throw refused('drop', name, `${tenant} is in a role change`, `finish or undo that. ${orForce}`);
        if (role !== 'PRIMARY' && (await hasNetworkSource((await table.tenant(tenant)).id)))
          throw refused(
            'drop',
            name,
            `${tenant} is a standby here`,
            `run the command at ${primarySiteText(primarySiteOf(row))}. ${orForce}`,
          );
      }
      return rows;
    };
    const rows = await this.#update('drop', name, load, withoutGroup);
    // A member that does not respond reads its row with its next leader, or with its next command.
    await Promise.all(rows.map(({ tenant }) => this.#command(tenant, { kind: 'membership' })));
  }

  async #restore(
    { name, members, untilScn: asked }: Parameters<GroupOperations['restoreGroup']>[0],
    progress: Progress,
  ): Promise<{ readonly untilScn: Scn }> {
    const { table, operations, inspectArchive } = this.#options;
    const names = members.map(member => member.name);
    this.#mustBeValid('restore', name, names);
    if ((await table.rows(name)).length > 0)
      throw refused('restore', name, 'it exists', 'choose another name');
    const until = typeof asked === 'number' ? scn(asked) : null;
    const lastScn = restorableScn(await Promise.all(members.map(({ from }) => inspectArchive(from, until))));
    if (lastScn === 0) {
      const next = 'give the archives of their last primary, or restore the members one by one';
      throw refused('restore', name, 'its archives have no history in common', next);
    }
    const untilScn = until ?? lastScn;
    if (untilScn > lastScn)
      throw refused(
        'restore',
        name,
        `its archives hold one complete history only up to SCN ${lastScn}`,
        'choose an earlier point',
      );
    const restored: string[] = [];
    try {
      for (const member of members) {
        await operations.restore({ ...member, untilScn }, ofMember(member.name, progress));
        restored.push(member.name);
      }
      await this.#creations.run(() => this.#create(name, names, untilScn));
    } catch (error) {
      // The error of the restore is the one to report. A copy that stays is named by the next attempt.
      await Promise.allSettled(
        restored.map(each => operations.dropTenant(each, { force: true, ifExists: true })),
      );
      throw error;
    }
    return { untilScn };
  }
}
