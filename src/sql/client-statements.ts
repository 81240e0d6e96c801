/** Translates and runs client library clauses and procedures (`api/client-protocol.ts`) in either dialect. */
import { type ProcedureName, readBoundClause, requestIdClause } from '../api/client-protocol.ts';
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';
import type { Random } from '../platform/random.ts';
import { defineFamily, listFamilies } from '../tenant/column-families.ts';
import type { EngineSession, RequestId } from '../tenant/engine.ts';
import { allocateSlot, resolveRequest } from '../tenant/request-slots.ts';
import { entryScnOf } from './directory.ts';
import { inWriteTransaction, withInternalSession } from './internal-session.ts';
import type { Dialect, DialectContext, EnginePlan, Plan, PlanAnswer, Privilege } from './plan.ts';
import { holds } from './privileges.ts';
import { proxiedAccess } from './proxy-connection.ts';
import type { SessionState } from './session-state.ts';
import { withSelectLimit } from './select-limit.ts';

const procedureText = /^CALL obstandby\.(\w+)\([?, ]*\)$/;
/** Carries the request id of a COMMIT into its transaction. */
const commitRecord: EnginePlan = {
  kind: 'engine',
  class: 'show',
  sql: 'SELECT 1',
  parameters: [],
  clause: 'request-id',
};

/** Statements that drivers send around every transaction. They mean the same in every dialect and mode. */
const transactionPlans: ReadonlyMap<string, readonly Plan[]> = new Map<string, readonly Plan[]>([
  ['BEGIN', [{ kind: 'begin', readOnly: false }]],
  ['START TRANSACTION', [{ kind: 'begin', readOnly: false }]],
  ['COMMIT', [{ kind: 'commit' }]],
  ['ROLLBACK', [{ kind: 'rollback' }]],
]);

/** Like `dialect.translate`, but also recognizes the client library's statements. */
export function translateStatement(dialect: Dialect, text: string, context: DialectContext): readonly Plan[] {
  const known = transactionPlans.get(text);
  if (known !== undefined) return known;
  const name = procedureText.exec(text)?.[1];
  if (name !== undefined && Object.hasOwn(procedures, name))
    return [{ kind: 'procedure', name: name as ProcedureName }];
  const clause = [requestIdClause, readBoundClause].find(each => text.endsWith(each));
  if (clause === undefined) return withSelectLimit(dialect.translate(text, context), context);
  const plans = withSelectLimit(dialect.translate(text.slice(0, -clause.length), context), context);
  const [first] = plans;
  if (first?.kind === 'tables' || first?.kind === 'error') return plans;
  if (
    clause === readBoundClause &&
    plans.length === 1 &&
    first?.kind === 'engine' &&
    first.class === 'select'
  )
    return [{ ...first, weak: true, clause: 'read-bound' }];
  if (clause === requestIdClause && first?.kind === 'commit') return [commitRecord, first];
  if (clause === requestIdClause && plans.every(isDataPlan))
    return plans.map(plan => ({ ...plan, clause: plan === plans.at(-1) ? 'request-id' : 'unused' }));
  const what = `${clause.slice(1, -2)} in this statement`;
  return [{ kind: 'error', error: new ObError('OBS_SQL_NOT_SUPPORTED', { what }) }];
}

const isDataPlan = (plan: Plan): plan is EnginePlan =>
  plan.kind === 'engine' && plan.class !== 'ddl' && plan.class !== 'savepoint';

function numbersOf(value: Cell | undefined, count: number): number[] {
  const numbers =
    typeof value === 'string' && /^\d+(\.\d+)*$/.test(value) ? value.split('.').map(Number) : [];
  if (numbers.length === count && numbers.every(Number.isSafeInteger)) return numbers;
  throw new ObError('OBS_REQUEST_MALFORMED');
}

function requestIdOf(value: Cell | undefined): RequestId {
  const [slot = 0, nonce = 0, sequence = 0] = numbersOf(value, 3);
  return { slot, nonce, sequence };
}

/**
 * Applies a plan's clause to its last parameter and returns the request id, if any. Throws
 * OBS_REQUEST_REPLICA_BEHIND.
 */
export function applyClause(
  plan: EnginePlan,
  parameters: readonly Cell[],
  state: SessionState,
  clock: Clock,
): RequestId | undefined {
  if (plan.clause === 'request-id')
    return {
      ...requestIdOf(parameters.at(-1)),
      generatedIds: state.generatedIds(plan.ids, parameters),
      earlierChanges: plan.earlierChanges,
    };
  if (plan.clause !== 'read-bound') return undefined;
  const [lagMs = 0, scnMin = 0] = numbersOf(parameters.at(-1), 2);
  const { scn, leads, primary } = state.owner.tenant.status();
  if ((leads && primary) || scn >= Math.max(scnMin, clock.wall() - lagMs * 1_000)) return undefined;
  throw new ObError('OBS_REQUEST_REPLICA_BEHIND');
}

interface ProcedureContext {
  readonly state: SessionState;
  readonly clock: Clock;
  readonly random: Random;
}

type Procedure = (context: ProcedureContext, parameters: readonly Cell[]) => Promise<PlanAnswer> | PlanAnswer;

const writePrivileges: readonly Privilege[] = ['INSERT', 'UPDATE', 'DELETE'];

const procedures: Readonly<Record<ProcedureName, Procedure>> = {
  routing_status: ({ state }) =>
    rowsAnswer(['report'], [[JSON.stringify({ ...state.owner.tenant.status(), stalledMs: 0 })]]),

  /** The session is now refused wherever a proxy's would be, so a standby never responds for the primary. */
  require_primary({ state }) {
    const { owner } = state;
    if (owner.purpose === undefined)
      state.owner = { ...owner, purpose: 'primary', tenant: proxiedAccess(owner.tenant, 'primary') };
    return { kind: 'ok' };
  },

  async current_scn({ state: { owner } }) {
    await owner.tenant.admit();
    return rowsAnswer(['scn'], [[entryScnOf(owner.tenant)]]);
  },

  async allocate_request_slot({ state, clock, random }) {
    const nonce = Math.floor(random.fraction() * 2 ** 48);
    const slot = await write(state, writePrivileges, session => allocateSlot(session, nonce, wallMs(clock)));
    return rowsAnswer(['slot'], [[`${slot}.${nonce}`]]);
  },

  async resolve_request({ state, clock }, [text]) {
    const id = requestIdOf(text);
    const row = await write(state, writePrivileges, session => resolveRequest(session, id, wallMs(clock)));
    return rowsAnswer(['outcome', 'affectedRows', 'insertId'], [row]);
  },

  async define_family({ state }, [table, family, versions, ttl]) {
    const [maxVersions = 0, ttlSeconds = 0] = numbersOf(`${String(versions)}.${String(ttl)}`, 2);
    if (maxVersions < 1) throw new ObError('OBS_REQUEST_MALFORMED');
    const row = { table: String(table), family: String(family), maxVersions, ttlSeconds };
    await write(state, ['DDL'], session => defineFamily(session, row));
    return { kind: 'ok' };
  },

  async list_families({ state }, [table]) {
    const families = await withSession(state, session => listFamilies(session, String(table)));
    const rows = families.map(each => [each.family, each.maxVersions, each.ttlSeconds, each.table]);
    return rowsAnswer(['name', 'maxVersions', 'ttlSeconds', 'table'], rows);
  },
};

export const runProcedure = async (
  name: ProcedureName,
  state: SessionState,
  { clock, random }: Omit<ProcedureContext, 'state'>,
  parameters: readonly Cell[],
): Promise<PlanAnswer> => procedures[name]({ state, clock, random }, parameters);

const wallMs = (clock: Clock): number => Math.floor(clock.wall() / 1_000);

const rowsAnswer = (names: readonly string[], rows: readonly (readonly Cell[])[]): PlanAnswer => ({
  kind: 'rows',
  columns: names.map(name => ({ name, declaredType: null, table: null, originColumn: null })),
  rows,
});

async function withSession<Result>(
  { owner: { tenant } }: SessionState,
  work: (session: EngineSession) => Promise<Result>,
): Promise<Result> {
  await tenant.admit();
  return withInternalSession(tenant.engine, {}, work);
}

/** The user needs any one of `privileges`. */
function write<Result>(
  state: SessionState,
  privileges: readonly Privilege[],
  work: (session: EngineSession) => Promise<Result>,
): Promise<Result> {
  if (!privileges.some(privilege => holds(state.owner.privileges, privilege)))
    throw new ObError('OBS_SQL_PRIVILEGE', { privilege: privileges.join(' or ') });
  return withSession(state, session => inWriteTransaction(session, work));
}
