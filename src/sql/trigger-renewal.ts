/** Translates the MySQL triggers again whose stored text or order is outdated, as after an upgrade. */
import { ObError, unlessFailed } from '../base/errors.ts';
import type { EngineSession, TenantEngine } from '../tenant/engine.ts';
import { knownShapes, type ShapeLookup } from './dialect/bind/shape-lookup.ts';
import { checkDefinitions } from './dialect/differences/definitions.ts';
import { remedies } from './dialect/differences/refusal.ts';
import { withShapes } from './dialect/schema/table-shape.ts';
import { arrangeTriggers, retranslateTriggers, tablesWithTriggers } from './dialect/schema/triggers.ts';
import type { TenantAccess } from './directory.ts';
import { queryIn, rewriteDefinitions, withInternalSession } from './internal-session.ts';
import { tableShapesOf } from './table-shapes.ts';

const isOutdated = (table: string, shapeOf: ShapeLookup): boolean =>
  (['INSERT', 'UPDATE', 'DELETE'] as const).some(event => {
    try {
      checkDefinitions({ uses: [{ table, event }] }, shapeOf);
      return false;
    } catch (error) {
      if (!(error instanceof ObError)) throw error;
      return [remedies.retranslate(table), remedies.again].includes(String(error.details['remedy']));
    }
  });

async function outdatedTables(session: EngineSession): Promise<readonly string[]> {
  const query = queryIn(session);
  const tables = await tablesWithTriggers(query);
  return withShapes(query, shapeOf =>
    knownShapes(tables, shapeOf).flatMap(shape =>
      shape !== null && isOutdated(shape.name, shapeOf) ? shape.name : [],
    ),
  );
}

/** The search translates every trigger, so its result is kept for the version of `TableShapes`. */
const searches = new WeakMap<TenantEngine, { version: number; tables: readonly string[] }>();

/** Call at login. After a failure, the next one tries again. */
export async function renewTriggers(tenant: TenantAccess): Promise<void> {
  const { engine } = tenant;
  const [{ version }, last] = [tableShapesOf(engine), searches.get(engine)];
  const tables =
    last?.version === version
      ? last.tables
      : await unlessFailed(withInternalSession(engine, { weak: true }, outdatedTables));
  if (tables === undefined) return;
  searches.set(engine, { version, tables });
  const left: string[] = [];
  // One table that fails must not hold up the others.
  for (const table of tables) {
    const isRenewed = await rewriteDefinitions(tenant, async session => {
      await arrangeTriggers(queryIn(session), table);
      await retranslateTriggers(queryIn(session), table);
    });
    if (!isRenewed) left.push(table);
    if (!tenant.writable()) return;
  }
  if (tables.length > 0) searches.set(engine, { version: tableShapesOf(engine).version, tables: left });
}
