/**
 * Decides which names mean the tenant's one database for a session, and what USE, CREATE DATABASE and DROP
 * DATABASE do. Pure.
 *
 * The database answers to the tenant's name, to SQLite's `main`, to the name that CREATE DATABASE stored in
 * the tenant, and to the name that the client connected with. A session may take any other name only while
 * the tenant has no tables, or as its first choice when no name is stored: drivers and mysqldump send the
 * database of a connection as a USE after login.
 */
import { ObError } from '../base/errors.ts';

export interface DatabaseInfo {
  /** The default collation of new tables, or null if none was chosen. */
  readonly collation: string | null;
  readonly storedName: string | null;
  readonly empty: boolean;
}

export const isSystemDatabase = (name: string | null): boolean =>
  name !== null && /^(oceanbase|information_schema)$/i.test(name);

const same = (name: string, other: string | null): boolean => name.toLowerCase() === other?.toLowerCase();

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

  connectedWith(name: string): void {
    this.#login = name;
  }

  isOwn(name: string): boolean {
    return (
      same(name, this.#tenant) ||
      same(name, 'main') ||
      same(name, this.#login) ||
      same(name, this.#chosen) ||
      same(name, this.stored)
    );
  }

  /** USE of a name that is known without reading the tenant. False if it is not: call `useOther`. */
  useKnown(name: string): boolean {
    if (!this.isOwn(name) && !isSystemDatabase(name)) return false;
    this.#select(name, this.isOwn(name));
    return true;
  }

  /** Throws OBS_SQL_UNKNOWN_DATABASE. */
  useOther(name: string, { storedName, empty }: DatabaseInfo): void {
    this.stored = storedName;
    const isFirstChoice = this.#chosen === null && storedName === null;
    if (this.isOwn(name) || (!this.#wasRefused && (empty || isFirstChoice))) {
      this.#select(name, true);
      return;
    }
    // A script that ignores errors continues as if it were in the other database. Its statements must find no
    // tables.
    if (this.#wasRefused || this.current === null) this.#select(null, false);
    throw new ObError('OBS_SQL_UNKNOWN_DATABASE', { database: name });
  }

  /** CREATE DATABASE. Returns the name that the tenant should store. */
  create(name: string, ifNotExists: boolean, { storedName, empty }: DatabaseInfo): string | null {
    this.stored = storedName;
    const exists = isSystemDatabase(name) || (!empty && this.isOwn(name));
    if (exists && !ifNotExists) throw new ObError('OBS_SQL_DATABASE_EXISTS', { database: name });
    if (isSystemDatabase(name) || same(name, this.#tenant)) return storedName;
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
    if (!this.isOwn(name)) {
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
