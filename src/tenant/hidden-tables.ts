/**
 * The one list of the tables that the server keeps in a user tenant's database, and of what happens to each
 * when the data moves. A test fails if the source names a hidden table that is missing here.
 */

interface HiddenTable {
  /** Which rows `tenant rewind` leaves: today's, or those of the past state. */
  readonly rewind: 'present' | 'past';
  /** Whether the file of `tenant export` has the table, and a tenant that adopts such a file. */
  readonly export: 'kept' | 'removed';
  /** Whether a tenant that is made from this one as its template has the table. */
  readonly template: 'kept' | 'removed';
  /**
   * Standbys and restores copy pages, so they have every table as it was. A site that is restored to an
   * earlier time then rewrites the `renewed` ones (`server/restored-users.ts`).
   */
  readonly copy: 'kept' | 'renewed';
}

/** A revoked credential must stay revoked. */
const credentials: HiddenTable = {
  rewind: 'present',
  export: 'removed',
  template: 'removed',
  copy: 'renewed',
};
/** A record of something that a client or an operator has been told. */
const told: HiddenTable = { rewind: 'present', export: 'removed', template: 'removed', copy: 'kept' };
/** A setting of the tenant. `server/sqlite/carried-settings.ts` checks those of an adopted file. */
const ofTheTenant: HiddenTable = { rewind: 'present', export: 'kept', template: 'kept', copy: 'kept' };
/** It describes the schema or the rows, so it goes back with them. */
const ofTheData: HiddenTable = { rewind: 'past', export: 'kept', template: 'kept', copy: 'kept' };
const ofTheHistory: HiddenTable = { ...ofTheData, export: 'removed', template: 'removed' };

export const hiddenTables: Readonly<Record<string, HiddenTable>> = {
  __obs_user: credentials,
  __obs_user_origin: credentials,
  __obs_request: told,
  __obs_outcome: told,
  __obs_counter: told,
  __obs_size_limit: ofTheTenant,
  __obs_dialect: ofTheTenant,
  __obs_isolation: ofTheTenant,
  __obs_optimistic: ofTheTenant,
  __obs_accept_differences: ofTheTenant,
  // Stored tenants may have it. `__obs_accept_differences` decides the setting.
  __obs_refuse_differences: ofTheTenant,
  __obs_foreign_keys_off: ofTheTenant,
  __obs_local_zone: ofTheTenant,
  // A tenant that is made from an export must not apply its migrations again.
  __obs_migration: ofTheData,
  __obs_rewind: ofTheHistory,
  __obs_database: ofTheData,
  __obs_collation: ofTheData,
  __obs_whole_doubles: ofTheData,
  __obs_family: ofTheData,
  // Only the temporary copy of a drill has it.
  __obs_drill: ofTheHistory,
};
