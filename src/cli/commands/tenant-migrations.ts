/** `obstandby tenant migrations`: which tenant has applied which named migration. */
import { countText } from '../../base/quantities.ts';
import { type SelectionOptions, selectionOf, forEachTenant, withSelection } from '../batch/batch.ts';
import { asMany } from '../batch/sql-batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { type Output, table } from '../output.ts';
import type { Lines } from '../text/printable.ts';

const namesShownMax = 10;

/** By tenant, the digest of each migration. It is null if any text matches, or if the server does not say. */
type Applied = ReadonlyMap<string, ReadonlyMap<string, string | null>>;

export function addTenantMigrations(tenant: CliCommand): void {
  withSelection(withTarget(tenant.command('migrations')))
    .description('List the named migrations that tenants have applied, and the tenants that lack one')
    .examples('tenant migrations --all --config site-a.yaml')
    .runOnServer(({ api, output }, given: string | undefined, options: SelectionOptions) => {
      const applied = new Map<string, ReadonlyMap<string, string | null>>();
      const result: Output['result'] = (value, text) =>
        output.result(value, [migrationTable(applied, output.isBrief ? namesShownMax : Infinity), '', text]);
      const selection = asMany(selectionOf(given, options));
      return forEachTenant({ api, output: { ...output, result } }, selection, async ({ name }) => {
        const { dialect, migrations, digests } = await api.call('tenant-migrations', { name });
        applied.set(name, new Map(migrations.map((each, at) => [each, digests?.[at] ?? null])));
        const detail = `${countText(migrations.length, 'migration')}, dialect ${dialect}`;
        return { state: 'done', detail, dialect, migrations, digests };
      });
    });
}

function migrationTable(applied: Applied, namesMax: number): Lines {
  const tenants = [...applied.keys()].sort();
  const listed = (names: readonly string[]): string =>
    names.slice(0, namesMax).join(', ') +
    (names.length > namesMax ? ` and ${names.length - namesMax} more` : '');
  const migrations = [...new Set([...applied.values()].flatMap(records => [...records.keys()]))].sort();
  const rows = migrations.map(migration => {
    const missing = tenants.filter(name => applied.get(name)?.has(migration) !== true);
    return [migration, `${tenants.length - missing.length} of ${tenants.length}`, listed(missing)];
  });
  const differences = migrations.flatMap(migration => {
    const byText = Map.groupBy(tenants, name => applied.get(name)?.get(migration) ?? null);
    byText.delete(null);
    if (byText.size < 2) return [];
    const groups = [...byText.values()].map(names => `one at ${listed(names)}`).join('; ');
    return `${migration} has ${byText.size} texts: ${groups}. To choose one, use obstandby sql --replace-record.`;
  });
  return [table(['MIGRATION', 'APPLIED', 'MISSING AT'], rows), ...differences];
}
