/**
 * Schema of the root service's tables in the sys tenant. Their names start with `__obs_` and are hidden from
 * clients.
 */
import { pastFailoverSchema } from './past-failover-table.ts';

/** Never change a released migration. A server refuses to lead a sys tenant with an unknown migration. */
export const sysMigrations: readonly (readonly string[])[] = [
  [
    `CREATE TABLE __obs_tenant (
      id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, incarnation TEXT NOT NULL, status TEXT NOT NULL,
      create_time INTEGER NOT NULL, page_bytes INTEGER NOT NULL)`,
    `CREATE TABLE __obs_role (
      tenant_id INTEGER PRIMARY KEY, revision INTEGER NOT NULL, role TEXT NOT NULL, switchover_status TEXT NOT NULL,
      epoch INTEGER NOT NULL, step TEXT, row TEXT NOT NULL)`,
    `CREATE TABLE __obs_role_journal (
      tenant_id INTEGER NOT NULL, operation_id TEXT NOT NULL, site TEXT NOT NULL, step TEXT NOT NULL, begun INTEGER NOT NULL,
      entry TEXT NOT NULL, PRIMARY KEY (tenant_id, operation_id, site, step)) WITHOUT ROWID`,
    'CREATE TABLE __obs_restore_source (tenant_id INTEGER PRIMARY KEY, sealed BLOB NOT NULL)',
    'CREATE TABLE __obs_source_end (tenant_id INTEGER PRIMARY KEY, source_end TEXT NOT NULL)',
    'CREATE TABLE __obs_archive_dest (tenant_id INTEGER PRIMARY KEY, sealed BLOB NOT NULL)',
    `CREATE TABLE __obs_follower (
      tenant_id INTEGER NOT NULL, site TEXT NOT NULL, address TEXT NOT NULL, sealed BLOB NOT NULL,
      PRIMARY KEY (tenant_id, site)) WITHOUT ROWID`,
    `CREATE TABLE __obs_event (
      id INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INTEGER NOT NULL, time INTEGER NOT NULL, module TEXT NOT NULL,
      event TEXT NOT NULL, detail TEXT NOT NULL)`,
  ],
  [
    // The root service's tables of servers and replica locations.
    `CREATE TABLE __obs_server (
      id INTEGER PRIMARY KEY AUTOINCREMENT, node_id TEXT NOT NULL UNIQUE, address TEXT NOT NULL, zone TEXT NOT NULL,
      region TEXT NOT NULL, status TEXT NOT NULL, stop_time INTEGER, create_time INTEGER NOT NULL, start_time INTEGER,
      version TEXT NOT NULL, sql_address TEXT, peer_address TEXT, http_address TEXT, replaced_by TEXT)`,
    `CREATE TABLE __obs_ls (
      tenant_id INTEGER PRIMARY KEY, locality TEXT NOT NULL, previous_locality TEXT, primary_zone TEXT NOT NULL)`,
    `CREATE TABLE __obs_replica (
      replica_id INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INTEGER NOT NULL, node_id TEXT NOT NULL, type TEXT NOT NULL,
      dropping INTEGER NOT NULL DEFAULT 0)`,
    'CREATE INDEX __obs_replica_tenant ON __obs_replica (tenant_id)',
    `CREATE TABLE __obs_job (
      id INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INTEGER NOT NULL, kind TEXT NOT NULL, status TEXT NOT NULL,
      revision INTEGER NOT NULL, previous TEXT NOT NULL, target TEXT NOT NULL, replicas TEXT, detail TEXT NOT NULL,
      start_time INTEGER NOT NULL, modify_time INTEGER NOT NULL)`,
    'CREATE INDEX __obs_job_tenant ON __obs_job (tenant_id)',
  ],
  [
    // The arbitration service: the cluster's arbiter, its users, its parameters and its history.
    "ALTER TABLE __obs_ls ADD COLUMN arbitration TEXT NOT NULL DEFAULT 'DISABLED'",
    `CREATE TABLE __obs_arbitration (
      service_key TEXT PRIMARY KEY, address TEXT NOT NULL, node_id TEXT NOT NULL, previous_address TEXT,
      create_time INTEGER NOT NULL, modify_time INTEGER NOT NULL) WITHOUT ROWID`,
    `CREATE TABLE __obs_arb_task (
      id INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INTEGER NOT NULL, type TEXT NOT NULL, service TEXT NOT NULL,
      status TEXT NOT NULL, detail TEXT NOT NULL, start_time INTEGER NOT NULL, modify_time INTEGER NOT NULL)`,
    `CREATE TABLE __obs_parameter (
      tenant_id INTEGER NOT NULL, name TEXT NOT NULL, value TEXT NOT NULL, PRIMARY KEY (tenant_id, name)) WITHOUT ROWID`,
    `CREATE TABLE __obs_server_event (
      id INTEGER PRIMARY KEY AUTOINCREMENT, boot TEXT NOT NULL, number INTEGER NOT NULL, time INTEGER NOT NULL,
      address TEXT NOT NULL, tenant_id INTEGER NOT NULL, module TEXT NOT NULL, event TEXT NOT NULL, detail TEXT NOT NULL,
      UNIQUE (boot, number))`,
  ],
  [
    // Arbiters that were replaced, as long as a log stream may count them.
    'CREATE TABLE __obs_arbiter_replaced (node_id TEXT PRIMARY KEY, address TEXT NOT NULL) WITHOUT ROWID',
  ],
];

/**
 * A row of `__obs_version` while the site is enrolled for automatic failover. Releases that would ignore the
 * lease take it for a newer schema, and refuse to lead the sys tenant.
 */
export const enrolledVersion = 1_000;
/** The same while a tenant of the site is in a group: those releases would promote its members one by one. */
export const groupsVersion = 1_001;
/** The same while a tenant is cold: those releases would let it write without removing its record. */
export const coldVersion = 1_004;

/**
 * Tables that the previous release can ignore. They do not raise the version, so a server that is not
 * upgraded yet can still lead the sys tenant. Every new leader runs these statements.
 */
export const sysAdditions: readonly string[] = [
  // This must come first: a site that has user tenants but lacks `__obs_waiver` binds whole doubles as
  // integers.
  `INSERT OR IGNORE INTO __obs_parameter SELECT 0, 'binds_integers', 'true'
    WHERE EXISTS (SELECT 1 FROM __obs_tenant WHERE name <> 'sys')
    AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = '__obs_waiver')`,
  `CREATE TABLE IF NOT EXISTS __obs_api_token (
    name TEXT PRIMARY KEY, scope TEXT NOT NULL, hash TEXT NOT NULL, create_time INTEGER NOT NULL) WITHOUT ROWID`,
  `CREATE TABLE IF NOT EXISTS __obs_history (
    id INTEGER PRIMARY KEY, uuid TEXT NOT NULL UNIQUE, time INTEGER NOT NULL, address TEXT NOT NULL,
    tenant_id INTEGER NOT NULL, tenant TEXT, module TEXT NOT NULL, event TEXT NOT NULL, detail TEXT NOT NULL)`,
  'CREATE INDEX IF NOT EXISTS __obs_history_module ON __obs_history (module)',
  // Pairings, the default archive and an unfinished role change of many tenants, in one encrypted row.
  'CREATE TABLE IF NOT EXISTS __obs_site (id INTEGER PRIMARY KEY, sealed TEXT NOT NULL)',
  // The tenants of that role change.
  `CREATE TABLE IF NOT EXISTS __obs_role_batch (
    name TEXT NOT NULL, incarnation TEXT NOT NULL, epoch INTEGER NOT NULL, was_dormant INTEGER)`,
  // The archive promises between this site and others (`archive-promise-table.ts`).
  'CREATE TABLE IF NOT EXISTS __obs_archive_promise (site TEXT PRIMARY KEY, row TEXT NOT NULL) WITHOUT ROWID',
  // Automatic failover: the site's state in one encrypted row, and the other site's waivers.
  'CREATE TABLE IF NOT EXISTS __obs_auto_failover (id INTEGER PRIMARY KEY, sealed TEXT NOT NULL)',
  `CREATE TABLE IF NOT EXISTS __obs_waiver (
    incarnation TEXT PRIMARY KEY, epoch INTEGER NOT NULL, version INTEGER NOT NULL) WITHOUT ROWID`,
  'CREATE TABLE IF NOT EXISTS __obs_proxy_fleet (name TEXT PRIMARY KEY, row TEXT NOT NULL)',
  // Cold tenants (`cold-table.ts`). The trigger shows its readers every change of a cold tenant's role row.
  'CREATE TABLE IF NOT EXISTS __obs_cold (tenant_id INTEGER PRIMARY KEY, change INTEGER NOT NULL, record TEXT, note TEXT)',
  'CREATE INDEX IF NOT EXISTS __obs_cold_change ON __obs_cold (change)',
  `CREATE TRIGGER IF NOT EXISTS __obs_cold_role AFTER UPDATE ON __obs_role BEGIN
    UPDATE __obs_cold SET change = (SELECT max(change) + 1 FROM __obs_cold)
    WHERE tenant_id = new.tenant_id AND record IS NOT NULL; END`,
  // The archive that the site knows at each location (`archive-id-table.ts`).
  'CREATE TABLE IF NOT EXISTS __obs_archive_id (place TEXT PRIMARY KEY, id TEXT NOT NULL, origin TEXT NOT NULL)',
  // The stores that have broken a conditional write (`failed-store-table.ts`).
  'CREATE TABLE IF NOT EXISTS __obs_failed_store (place TEXT PRIMARY KEY, row TEXT NOT NULL)',
  // The decisions to open without some witnesses (`open-decisions.ts`), in one row.
  'CREATE TABLE IF NOT EXISTS __obs_open_decision (id INTEGER PRIMARY KEY, decisions TEXT NOT NULL)',
  // Whether the site keeps all backups while no window is configured (`site-window.ts`), in one row.
  'CREATE TABLE IF NOT EXISTS __obs_default_window (id INTEGER PRIMARY KEY, keeps_all INTEGER NOT NULL)',
  ...pastFailoverSchema,
  // Background jobs. The scheduler removes dropped tenants' rows.
  `CREATE TABLE IF NOT EXISTS __obs_schedule (
    tenant_id INTEGER NOT NULL, kind TEXT NOT NULL, row TEXT NOT NULL, PRIMARY KEY (tenant_id, kind))`,
  `CREATE TABLE IF NOT EXISTS __obs_schedule_run (
    id INTEGER PRIMARY KEY, tenant TEXT NOT NULL, kind TEXT NOT NULL, run TEXT NOT NULL)`,
];

/** Tables with a row per tenant, emptied when it is dropped. */
export const tenantTables = [
  '__obs_role',
  '__obs_role_journal',
  '__obs_restore_source',
  '__obs_source_end',
  '__obs_archive_dest',
  '__obs_follower',
  '__obs_job',
  '__obs_arb_task',
  '__obs_parameter',
  '__obs_replica',
  '__obs_ls',
  '__obs_tenant',
] as const;
