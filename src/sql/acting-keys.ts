/** Finds the foreign keys that delete or change rows. Other keys can only make a statement fail. */
import { ObError } from '../base/errors.ts';
import type { EngineSession } from '../tenant/engine.ts';
import { firstRow } from './internal-session.ts';

/** Each table with foreign keys, and whether one of them `acts`. */
export const childTablesSql = `SELECT t.name, max(f.on_delete NOT IN ('NO ACTION', 'RESTRICT') OR f.on_update NOT IN ('NO ACTION', 'RESTRICT')) AS acts
  FROM sqlite_schema AS t JOIN pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table' GROUP BY t.name`;

export const storeForeignKeysSql = (choice: 'on' | 'off'): string =>
  choice === 'on'
    ? 'DROP TABLE IF EXISTS __obs_foreign_keys_off'
    : 'CREATE TABLE IF NOT EXISTS __obs_foreign_keys_off (unused)';

/**
 * For a file that was uploaded without the command, which would have asked. Throws OBS_ADOPT_FOREIGN_KEYS.
 */
export async function refuseActingKeys(session: EngineSession): Promise<void> {
  const [table] = await firstRow(
    session,
    `SELECT name FROM (${childTablesSql}) WHERE acts
      AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '__obs_foreign_keys_off') LIMIT 1`,
  );
  if (table === undefined) return;
  throw new ObError('OBS_ADOPT_FOREIGN_KEYS', {
    path: 'the upload',
    tables: String(table),
    nextStep:
      'No tenant was created. Upload the file again, and call tenant-adopt with foreignKeys set to on or off.',
  });
}
