/**
 * How a tenant binds a DOUBLE parameter without a fraction, which is how `mysql2` sends an integer. A TEXT
 * column stores '5' for an INTEGER and '5.0' for a REAL, so the rule must stay with the data. It is in the
 * hidden table `__obs_whole_doubles`; a tenant that lacks it inherits the rule of its site.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { EngineSession, TenantEngine } from '../tenant/engine.ts';
import { firstRow, withInternalSession } from './internal-session.ts';

const rules = ['auto', 'integer', 'real'] as const;
export type WholeDoubles = (typeof rules)[number];

export const wholeDoublesVariable = 'ob_whole_doubles';

/** Throws OBS_SQL_VARIABLE. */
export function parseWholeDoubles(value: Cell): WholeDoubles {
  const rule = String(value).toLowerCase();
  const known = rules.find(each => each === rule);
  if (known !== undefined) return known;
  throw new ObError('OBS_SQL_VARIABLE', { name: wholeDoublesVariable, value: rule.slice(0, 64) });
}

/**
 * With `auto`, only the driver that has no other type for a number gets an INTEGER. The MySQL dialect needs
 * none, because it converts a value to the type of its column.
 */
export const bindsIntegers = (
  rule: WholeDoubles | null | undefined,
  dialect: string,
  clientName?: string,
): boolean =>
  rule === 'integer' || (rule === 'auto' && dialect === 'sqlite' && clientName === 'Node-MySQL-2');

export const readWholeDoubles = (engine: TenantEngine): Promise<WholeDoubles | undefined> =>
  withInternalSession(engine, { weak: true }, async session => {
    const [isStored] = await firstRow(
      session,
      "SELECT 1 FROM sqlite_schema WHERE name = '__obs_whole_doubles'",
    );
    if (isStored === undefined) return undefined;
    const [rule] = await firstRow(session, 'SELECT rule FROM __obs_whole_doubles');
    return rules.find(each => each === rule) ?? 'real';
  });

/** Keeps a rule that is already stored. Must run in a write transaction of an internal session. */
export async function initializeWholeDoubles(session: EngineSession, rule: WholeDoubles): Promise<void> {
  await firstRow(session, `CREATE TABLE IF NOT EXISTS __obs_whole_doubles AS SELECT '${rule}' AS rule`);
}

/** Must run in a write transaction of an internal session. */
export async function storeWholeDoubles(session: EngineSession, rule: WholeDoubles): Promise<void> {
  await initializeWholeDoubles(session, rule);
  await firstRow(session, 'UPDATE __obs_whole_doubles SET rule = ?', rule);
}
