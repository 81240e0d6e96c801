/** The tables of the site's catalogue. Like `sysAdditions`, they do not raise the version. */

/** Notes that the record of a tenant, or with id 0 that of the site, may have to change. */
const watch = (name: string, event: string, id: string, condition = 'true'): string =>
  `CREATE TRIGGER IF NOT EXISTS __obs_watch_${name} ${event} WHEN ${condition}
   BEGIN INSERT OR REPLACE INTO __obs_catalogue_change (tenant_id) VALUES (${id}); END`;

/** An archiver adds this event when it finds an older copy of its archive. */
export const putBackEvent = 'ARCHIVE_PUT_BACK';
/** Stands for that event among the changed tenants. No tenant has this id. */
export const putBackId = -1;

const jobSetting = (row: string): string => `json_extract(${row}, '$.schedule', '$.paused')`;

export const catalogueSchema: readonly string[] = [
  'CREATE TABLE IF NOT EXISTS __obs_catalogue (key TEXT PRIMARY KEY, sealed TEXT NOT NULL)',
  'CREATE TABLE IF NOT EXISTS __obs_catalogue_link (pairing TEXT PRIMARY KEY, id TEXT NOT NULL, received INTEGER NOT NULL)',
  `CREATE TABLE IF NOT EXISTS __obs_catalogue_change (
    number INTEGER PRIMARY KEY AUTOINCREMENT, tenant_id INTEGER NOT NULL UNIQUE)`,
  watch('tenant', 'AFTER UPDATE ON __obs_tenant', 'new.id'),
  watch(
    'role',
    'AFTER UPDATE ON __obs_role',
    'new.tenant_id',
    'new.step IS NULL OR old.step IS NULL OR new.role <> old.role',
  ),
  watch('placement', 'AFTER UPDATE ON __obs_ls', 'new.tenant_id'),
  watch('archive', 'AFTER INSERT ON __obs_archive_dest', 'new.tenant_id'),
  watch('archive_end', 'AFTER DELETE ON __obs_archive_dest', 'old.tenant_id'),
  watch('parameter', 'AFTER INSERT ON __obs_parameter', 'new.tenant_id'),
  watch('token', 'AFTER INSERT ON __obs_api_token', '0'),
  watch('revocation', 'AFTER DELETE ON __obs_api_token', '0'),
  watch('put_back', 'AFTER INSERT ON __obs_event', String(putBackId), `new.event = '${putBackEvent}'`),
  // Every run of a job replaces its row.
  watch(
    'schedule',
    'BEFORE INSERT ON __obs_schedule',
    'new.tenant_id',
    `${jobSetting('new.row')} <> coalesce(
      (SELECT ${jobSetting('row')} FROM __obs_schedule WHERE tenant_id = new.tenant_id AND kind = new.kind), '[null,false]')`,
  ),
];
