/** Creates the first users of a new tenant. */
import { isObError } from '../../base/errors.ts';
import { nodeRandom } from '../../platform/random.ts';
import { type TenantDefaults } from '../../replica/creation/local-provisioner.ts';
import { storeTenantCollation } from '../../sql/database-statements.ts';
import { createInitialUsers, readUser } from '../../sql/users.ts';
import type { TenantEngine } from '../../tenant/engine.ts';

export async function createSysUsers(engine: TenantEngine, password: string): Promise<void> {
  if (await hasUsers(engine)) return;
  await createUsers(engine, password);
  // Without a checkpoint, a replica that has lost its log would look new, and would start again empty.
  await engine.checkpoint();
}

async function hasUsers(engine: TenantEngine): Promise<boolean> {
  try {
    return (await readUser(engine, 'root')) !== undefined;
  } catch (error) {
    if (isObError(error, 'OBS_SQL_NO_SUCH_TABLE')) return false;
    throw error;
  }
}

export async function createUsers(
  engine: TenantEngine,
  password: string,
  defaults: TenantDefaults = {},
): Promise<void> {
  if (defaults.collation !== undefined) await storeTenantCollation(engine, defaults.collation);
  const session = engine.openSession({ internal: true });
  try {
    await createInitialUsers(session, password, nodeRandom, defaults);
  } finally {
    await session.close();
  }
}
