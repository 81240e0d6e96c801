/** The operations on a tenant that need the `sql` layer, which the tenant handlers may not import. */
import type { ScriptRequest, SqlOperations } from '../api/data-operations.ts';
import { ObError } from '../base/errors.ts';
import type { TenantAccess, TenantDirectory } from '../sql/directory.ts';
import { isDialectInDoubt, readTenantDialect } from '../sql/native/tenant-dialect.ts';
import { issueOperatorLogin } from '../sql/operator-logins.ts';
import { doubtfulText } from '../sql/scripts/dialect-difference.ts';
import { amendMigration, readMigrations } from '../sql/scripts/migration-record.ts';
import { runScript } from '../sql/scripts/run-script.ts';
import type { SessionHost } from '../sql/session-host.ts';
import { readSizeLimit, storeSizeLimit } from '../sql/size-limit.ts';

export function sqlOperations(
  host: SessionHost,
  tenants: TenantDirectory,
  sizeBytesMax: number,
): SqlOperations {
  const admitted = async (name: string): Promise<TenantAccess> => {
    const tenant = name === 'sys' ? undefined : tenants.find(name);
    if (tenant === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    await tenant.admit();
    return tenant;
  };
  const run: SqlOperations['runScript'] = async (name, request) => {
    const tenant = await admitted(name);
    await refuseDoubtfulText(tenant, request);
    return runScript(host, tenant, request);
  };
  return {
    runScript: run,
    runScriptWithOptions: run,
    async migrations(name) {
      const { engine } = await admitted(name);
      const records = await readMigrations(engine);
      const { dialect } = await readTenantDialect(engine);
      return {
        migrations: records.map(([each]) => each),
        digests: records.map(([, digest]) => digest),
        dialect,
        isDialectInDoubt: await isDialectInDoubt(engine),
      };
    },
    amendMigration: async (name, change) => ({
      wasRecorded: await amendMigration((await admitted(name)).engine, change),
    }),
    operatorLogin: async name => ({
      secret: issueOperatorLogin((await admitted(name)).engine, host.random, host.clock),
    }),
    async sizeLimit(name) {
      const own = await readSizeLimit((await admitted(name)).engine);
      return { bytes: own ?? sizeBytesMax, isDefault: own === null };
    },
    setSizeLimit: async (name, bytes) => storeSizeLimit((await admitted(name)).engine, bytes),
  };
}

/** A migration that the tenant has applied does not run, so its dialect does not matter. */
async function refuseDoubtfulText(
  { name, engine }: TenantAccess,
  { sql, migration, action, dialect }: ScriptRequest,
): Promise<void> {
  const what = dialect === undefined && action !== 'mark' ? doubtfulText(sql) : undefined;
  if (what === undefined || !(await isDialectInDoubt(engine))) return;
  if ((await readMigrations(engine)).some(([each]) => each === migration)) return;
  throw new ObError('OBS_SCRIPT_NO_DIALECT', { what, tenant: name });
}
