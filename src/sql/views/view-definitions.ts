/**
 * Definitions of the oceanbase.* views. Column names and order follow OceanBase; rows are built from data
 * that `Operations` returns. Pure. Unknown values are NULL, never made up.
 *
 * A DBA_ view shows the session's tenant. Its CDB_ counterpart exists only in the sys tenant and shows every
 * tenant with its TENANT_ID. V$ and GV$ views show all tenants to sys, and only the session's tenant
 * otherwise.
 */
import { arbitrationViews } from './arbitration-views.ts';
import { archiveViews } from './archive-views.ts';
import { clusterViews } from './cluster-views.ts';
import { standbyViews } from './standby-views.ts';
import { tenantViews } from './tenant-views.ts';
import type { ViewDefinition, ViewTable } from './view-types.ts';

const tenantColumn = 'TENANT_ID BIGINT';

function tablesOf(view: ViewDefinition): readonly ViewTable[] {
  const { name, columns, rows, needs = null, needsArbitration = false, sysOnly = false } = view;
  const table = { needs, needsArbitration, ownOnly: false };
  if (!view.perTenant) return [{ ...table, name, columns, sysOnly, rows }];
  const ownColumns = columns.filter(column => column !== tenantColumn);
  const ownRows: ViewTable['rows'] = input => rows(input).map(row => row.slice(1));
  const own = { ...table, name, columns: ownColumns, sysOnly: false, ownOnly: true, rows: ownRows };
  const all = {
    ...table,
    name: name.replace(/^DBA_/, 'CDB_'),
    columns: [tenantColumn, ...ownColumns],
    sysOnly: true,
    rows,
  };
  return [own, all];
}

const definitions: readonly ViewDefinition[] = [
  ...tenantViews,
  ...clusterViews,
  ...arbitrationViews,
  ...standbyViews,
  ...archiveViews,
];

export const viewTables: ReadonlyMap<string, ViewTable> = new Map(
  definitions.flatMap(tablesOf).map(table => [table.name.toLowerCase(), table]),
);

export const viewNames: ReadonlySet<string> = new Set(viewTables.keys());
