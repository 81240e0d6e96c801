/**
 * Decides which names mean the tenant's one database for a session, and what USE, CREATE DATABASE and DROP
 * DATABASE do. Pure.
 *
 * The database answers to the tenant's name, to the name that the tenant stores, and as a qualifier to
 * SQLite's `main`. It answers to no other, because that may be another customer's. The
 * decision never looks at other tenants, so a refusal does not show whether one has the name.
 */
import type { Cell } from '../base/cell.ts';
import { isObError, ObError } from '../base/errors.ts';
import { backquoted } from '../base/sqlite-script.ts';

export interface DatabaseInfo {
  /** The default collation of new tables, or null if none was chosen. */
  readonly collation: string | null;
  readonly storedName: string | null;
  readonly empty: boolean;
}

export const isSystemDatabase = (name: string | null): boolean =>
  name !== null && /^(oceanbase|information_schema)$/i.test(name);

const same = (name: string, other: string | null): boolean => name.toLowerCase() === other?.toLowerCase();

export const databaseNameVariable = 'ob_database_name';

/** Null for the empty name, which removes the stored one. Throws OBS_SQL_VARIABLE. */
export function parseDatabaseName(value: Cell): string | null {
  if (typeof value === 'string' && value.length <= 64 && !isSystemDatabase(value)) return value || null;
  throw new ObError('OBS_SQL_VARIABLE', { name: databaseNameVariable, value: String(value).slice(0, 64) });
}

/** The state that moves with a session to another server. */
export interface SavedDatabaseNames {
  readonly current: string | null;
  readonly currentIsOwn: boolean;
  /** The tenant's name where the session began; a standby may have another. */
  readonly tenant: string;
  readonly login: string | null;
  readonly chosen: string | null;
  readonly created: string | null;
  readonly wasRefused: boolean;
}

export class DatabaseNames {
  /** The value of DATABASE(). */
  current: string | null = null;
  /** True if unqualified names refer to the tenant's tables. */
  currentIsOwn = true;
  /** The stored database name, as last read from the tenant. */
  stored: string | null = null;
  #tenant: string;
  #login: string | null = null;
  /** The last of the tenant's names that was selected. */
  #chosen: string | null = null;
  /** The last name for which CREATE DATABASE succeeded. */
  #created: string | null = null;
  /** A second database was refused, so the client expects an unknown name to have tables of its own. */
  #wasRefused = false;

  constructor(tenant: string) {
    this.#tenant = tenant;
  }

  save(): SavedDatabaseNames {
    const { current, currentIsOwn } = this;
    const names = {
      login: this.#login,
      chosen: this.#chosen,
      created: this.#created,
      wasRefused: this.#wasRefused,
    };
    return { current, currentIsOwn, tenant: this.#tenant, ...names };
  }

  restore(saved: SavedDatabaseNames): void {
    this.current = saved.current;
    this.currentIsOwn = saved.currentIsOwn;
    this.#tenant = saved.tenant;
    this.#login = saved.login;
    this.#chosen = saved.chosen;
    this.#created = saved.created;
    this.#wasRefused = saved.wasRefused;
  }

  /** A proxy's client may have named the tenant as another site does. */
  reachedAs(tenant: string): void {
    this.#login = tenant;
  }

  isOwn(name: string): boolean {
    return same(name, 'main') || this.#canSelect(name);
  }

  #canSelect(name: string): boolean {
    const names = [this.#tenant, this.#login, this.#chosen];
    // The names of two tenants may differ only in case, and one may be `main`.
    return names.includes(name) || same(name, this.stored);
  }

  /** USE of a name that is known without reading the tenant. False if it is not: call `useOther`. */
  useKnown(name: string): boolean {
    if (!this.#canSelect(name) && !isSystemDatabase(name)) return false;
    this.#select(name, this.#canSelect(name));
    return true;
  }

  /** Throws OBS_SQL_OTHER_DATABASE. */
  useOther(name: string, { storedName }: DatabaseInfo): void {
    this.stored = storedName;
    if (this.#canSelect(name)) {
      this.#select(name, true);
      return;
    }
    // A script that ignores errors continues as if it were in the other database. Its statements must find no
    // tables.
    if (this.#wasRefused || this.current === null) this.#select(null, false);
    throw new ObError('OBS_SQL_OTHER_DATABASE', { database: name });
  }

  /** CREATE DATABASE. Returns the name that the tenant should store. */
  create(name: string, ifNotExists: boolean, { storedName, empty }: DatabaseInfo): string | null {
    this.stored = storedName;
    const exists = isSystemDatabase(name) || (!empty && this.#canSelect(name));
    if (exists && !ifNotExists) throw new ObError('OBS_SQL_DATABASE_EXISTS', { database: name });
    if (isSystemDatabase(name) || (same(name, this.#tenant) && this.#canSelect(name))) return storedName;
    if (exists) return storedName ?? name;
    // A script that creates two databases expects their tables to be separate.
    if (!empty || (this.#created !== null && !same(name, this.#created))) {
      this.#wasRefused = true;
      throw new ObError('OBS_SQL_SECOND_DATABASE', { database: name, tenant: this.#tenant });
    }
    this.#created = name;
    return name;
  }

  /** DROP DATABASE, which never drops tables. Returns the name that the tenant should store. */
  drop(name: string, ifExists: boolean, { storedName, empty }: DatabaseInfo): string | null {
    this.stored = storedName;
    if (isSystemDatabase(name)) throw new ObError('OBS_SQL_SYSTEM_DATABASE', { database: name });
    if (!this.#canSelect(name)) {
      if (ifExists) return storedName;
      throw new ObError('OBS_SQL_DROP_UNKNOWN_DATABASE', { database: name });
    }
    if (!empty) throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'DROP DATABASE while it has tables' });
    if (same(name, this.#created)) this.#created = null;
    return same(name, storedName) ? null : storedName;
  }

  #select(name: string | null, own: boolean): void {
    this.current = name;
    this.currentIsOwn = own;
    if (own && !isSystemDatabase(name)) this.#chosen = name;
  }
}

/** The engine knows the database of a violated foreign key only as `main`. */
export function withDatabaseName(error: unknown, name: string): unknown {
  if (!isObError(error, 'OBS_SQL_FOREIGN_KEY') && !isObError(error, 'OBS_SQL_FOREIGN_KEY_PARENT'))
    return error;
  const { code, details } = error as ObError;
  return new ObError(code, {
    ...details,
    constraint: String(details['constraint']).replace(/^ \(`main`/, () => ` (${backquoted(name)}`),
  });
}
