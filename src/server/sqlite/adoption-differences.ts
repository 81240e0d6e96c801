/** Makes the definitions of an adopted database mean in a tenant what they meant in the file. */
import type Database from 'better-sqlite3';
import { isObError, ObError } from '../../base/errors.ts';
import { withNestedJson } from '../../sql/native/json-subqueries.ts';
import { createZoneSql, usesLocalTime, zoneOfProcess } from '../../sql/native/local-zone.ts';
import { refuseStoredCounters } from '../../sql/native/session-counters.ts';
import { refuseStoredSearch } from '../../sql/native/vector-searches.ts';
import { editSchema, schemaOf, serverTablesOf } from './closed-database.ts';

/** A warning names this many objects, and counts the others. */
const namedMax = 5;

export function listed(names: readonly string[]): string {
  const more = names.length - namedMax;
  return names.slice(0, namedMax).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/**
 * Treats each definition as the SQLite dialect would if a client sent it. Those of the MySQL dialect, which
 * an export may have, are already the server's own. Throws OBS_ADOPT_UNSUPPORTED.
 */
export function adaptDefinitions(copy: Database.Database, source: string): void {
  const native = schemaOf(copy).filter(({ sql }) => !sql.includes('/*mysql {'));
  const adapted = native.map(object => {
    try {
      refuseStoredCounters(object.sql);
      refuseStoredSearch(object.sql);
      return { ...object, sql: withNestedJson(object.sql) };
    } catch (error) {
      if (!isObError(error)) throw error;
      const objects = `${object.type} ${object.name} (${error.message})`;
      throw new ObError('OBS_ADOPT_UNSUPPORTED', { path: source, objects }, error);
    }
  });
  editSchema(copy, adapted);
}

/**
 * The application's local time is most likely that of the machine that has its file. Stores that zone if the
 * schema uses one and the file brings none, and returns a warning that names it.
 */
export function settleLocalZone(copy: Database.Database): string[] {
  const users = schemaOf(copy).filter(({ sql }) => usesLocalTime(sql));
  if (users.length === 0 || serverTablesOf(copy).includes('__obs_local_zone')) return [];
  const zone = zoneOfProcess();
  if (zone !== undefined) copy.exec(createZoneSql(zone));
  const objects = listed(users.map(({ type, name }) => `${type} ${name}`));
  const whose = zone === undefined ? "that of the tenant's server" : `${zone}, as on this machine`;
  return [
    `the zone of the modifier 'localtime' or 'utc' in ${objects} will be ${whose}. If the application has another, run SET GLOBAL ob_local_time_zone = 'ZONE'`,
  ];
}
