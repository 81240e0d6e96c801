/** Sessions for the server's own statements on a tenant, outside the client's session and transaction. */
import type { Cell } from '../base/cell.ts';
import { failureOf } from '../base/errors.ts';
import type { EngineSession, StatementRequest, TenantEngine } from '../tenant/engine.ts';
import type { TenantAccess } from './directory.ts';
import { resultRowsMaxDefault } from './limits.ts';
import type { SchemaQuery } from './plan.ts';
import { tableShapesOf } from './table-shapes.ts';

type Work<Result> = (session: EngineSession) => Promise<Result>;

/** A `weak` session reads this replica's copy, so it also works on a follower. */
export async function withInternalSession<Result>(
  engine: TenantEngine,
  options: { weak?: true },
  work: Work<Result>,
): Promise<Result> {
  const session = engine.openSession({ internal: true, ...options });
  try {
    return await work(session);
  } finally {
    await session.close();
  }
}

/** Commits when `work` resolves, and rolls back when it rejects. */
export async function inWriteTransaction<Result>(
  session: EngineSession,
  work: Work<Result>,
): Promise<Result> {
  await session.begin('write');
  try {
    const result = await work(session);
    await session.commit();
    return result;
  } catch (error) {
    if (session.inTransaction) await session.rollback();
    throw error;
  }
}

export const writeInternally = <Result>(engine: TenantEngine, work: Work<Result>): Promise<Result> =>
  withInternalSession(engine, {}, session => inWriteTransaction(session, work));

/** Call outside a transaction. False if it has failed, or the tenant is a standby, which gets the change. */
export async function rewriteDefinitions(tenant: TenantAccess, work: Work<void>): Promise<boolean> {
  const { engine } = tenant;
  // A server that is about to lead can write.
  await tenant.admit()?.catch(() => undefined);
  if (!tenant.writable()) return false;
  return (await failureOf(tableShapesOf(engine).change(() => writeInternally(engine, work)))) === null;
}

export const queryIn =
  (session: EngineSession, limits: Partial<StatementRequest> = {}): SchemaQuery =>
  async (sql, parameters = []) => {
    const result = await session.execute({ rowsMax: resultRowsMaxDefault, ...limits, sql, parameters });
    return result.kind === 'rows' ? result : { kind: 'rows', columns: [], rows: [] };
  };

/** Empty if the statement returns no row. */
export async function firstRow(
  session: EngineSession,
  sql: string,
  ...parameters: Cell[]
): Promise<readonly Cell[]> {
  const result = await session.execute({ sql, parameters, rowsMax: 1 });
  return (result.kind === 'rows' ? result.rows[0] : undefined) ?? [];
}
