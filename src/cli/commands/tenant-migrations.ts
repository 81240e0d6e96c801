/** `obstandby tenant migrations`: which tenant has applied which named migration. */
import { countText } from '../../base/quantities.ts';
import { type SelectionOptions, selectionOf, forEachTenant, withSelection } from '../batch/batch.ts';
import { asMany } from '../batch/sql-batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { type Output, table } from '../output.ts';

const namesShownMax = 10;

export function addTenantMigrations(tenant: CliCommand): void {
  withSelection(withTarget(tenant.command('migrations')))
    .description('List the named migrations that tenants have applied, and the tenants that lack one')
    .examples('tenant migrations --all --config site-a.yaml')
    .runOnServer(({ api, output }, given: string | undefined, options: SelectionOptions) => {
      const applied = new Map<string, ReadonlySet<string>>();
      const result: Output['result'] = (value, text) =>
        output.result(
          value,
          `${migrationTable(applied, output.isBrief ? namesShownMax : Infinity)}\n\n${text}`,
        );
      const selection = asMany(selectionOf(given, options));
      return forEachTenant({ api, output: { ...output, result } }, selection, async ({ name }) => {
        const { dialect, migrations } = await api.call('tenant-migrations', { name });
        applied.set(name, new Set(migrations));
        const detail = `${countText(migrations.length, 'migration')}, dialect ${dialect}`;
        return { state: 'done', detail, dialect, migrations };
      });
    });
}

function migrationTable(applied: ReadonlyMap<string, ReadonlySet<string>>, namesMax: number): string {
  const tenants = [...applied.keys()].sort();
  const rows = [...new Set([...applied.values()].flatMap(names => [...names]))].sort().map(migration => {
    const missing = tenants.filter(name => applied.get(name)?.has(migration) !== true);
    const more = missing.length > namesMax ? ` and ${missing.length - namesMax} more` : '';
    const count = `${tenants.length - missing.length} of ${tenants.length}`;
    return [migration, count, missing.slice(0, namesMax).join(', ') + more];
  });
  return table(['MIGRATION', 'APPLIED', 'MISSING AT'], rows);
}
