/** Applies an `AlterPlan` in a write transaction of its own, with foreign keys off. */
import type { EngineSession } from '../tenant/engine.ts';
import { queryIn } from './internal-session.ts';
import type { AlterPlan } from './plan.ts';
import { withUtf8Conversions } from './utf16-text.ts';

interface AlterLimits {
  readonly lockWaitMs: number;
  readonly rowsMax: number;
  readonly timeoutMs: number | undefined;
}

/** `engine` is a new session, so that the client's foreign key setting is untouched. */
export async function runAlter(
  engine: EngineSession,
  plan: AlterPlan,
  { lockWaitMs, rowsMax, timeoutMs }: AlterLimits,
): Promise<void> {
  await engine.setForeignKeys(false);
  await engine.begin('write', { lockWaitMs });
  const query = queryIn(engine, { rowsMax, timeoutMs });
  const isUtf16 = (await query('PRAGMA encoding')).rows[0]?.[0] !== 'UTF-8';
  await plan.apply((sql, parameters) => query(isUtf16 ? withUtf8Conversions(sql) : sql, parameters));
  await engine.commit();
}
