/** Applies an `AlterPlan` in a write transaction of its own, with foreign keys off. */
import type { EngineSession } from '../tenant/engine.ts';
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
  const encoding = await engine.execute({ sql: 'PRAGMA encoding', parameters: [], rowsMax });
  const isUtf16 = encoding.kind === 'rows' && encoding.rows[0]?.[0] !== 'UTF-8';
  await plan.apply(async (text, parameters = []) => {
    const sql = isUtf16 ? withUtf8Conversions(text) : text;
    const result = await engine.execute({ sql, parameters, rowsMax, timeoutMs });
    return result.kind === 'rows' ? result : { kind: 'rows', columns: [], rows: [] };
  });
  await engine.commit();
}
