/**
 * Finds the newest users and tokens of an archived tenant, so that a credential that it has revoked does not
 * open a restored copy. They come from the tenant itself if this site has it, and otherwise from its archive.
 */
import { rm } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import Database from 'better-sqlite3';
import { batchParallelDefault } from '../api/tenant-batch.ts';
import { readNewRecords } from '../archive/catalogue/objects.ts';
import { Catalogue } from '../archive/catalogue/records.ts';
import { isCold } from '../archive/store/cold-storage.ts';
import type { Cell } from '../base/cell.ts';
import { isObError, ObError } from '../base/errors.ts';
import { momentText } from '../base/moment.ts';
import { type Scn, scn } from '../base/scalars.ts';
import { TaskLimiter } from '../base/task-limiter.ts';
import { tokenUserPrefix } from '../base/tenant-token.ts';
import { withoutExpiry } from '../base/token-expiry.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { mustHaveSpace, whileSpaceLasts } from '../replica/creation/restore-space.ts';
import type { RestoreCourse, RestoredOrigin, StateEdit } from '../replica/creation/restored-state.ts';
import type { TenantHost } from '../replica/host.ts';
import { copyArchive } from '../replica/transfer/database-copy.ts';
import { Staging } from '../replica/transfer/staging.ts';
import { selectUsers, type UserRows, upsertUser } from '../sql/users.ts';

export interface LiveUsers {
  /** They include every change up to this SCN. */
  readonly scn: Scn;
  readonly users: UserRows;
}

export class NewestUsers {
  readonly #host: TenantHost;
  readonly #staging: Staging;
  readonly #turns = new TaskLimiter(batchParallelDefault);
  /** The catalogue that was read last, so that the restore of a whole site reads it once. */
  #known = { place: '', keys: new Set() as ReadonlySet<string>, catalogue: new Catalogue() };

  constructor(host: TenantHost) {
    this.#host = host;
    this.#staging = new Staging(host);
  }

  /**
   * `live` is null if this site lacks the tenant, or cannot read it. Returns null if the copy has the newest
   * users without an edit. Throws OBS_ARCHIVE_*, OBS_EXPORT_FAILED, OBS_RESTORE_NO_SPACE.
   */
  async editFor(
    origin: RestoredOrigin,
    live: LiveUsers | null,
    course: RestoreCourse,
  ): Promise<StateEdit | null> {
    const { store, incarnation, until, endScn } = origin;
    const copyScn = scn(Math.min(until ?? endScn, endScn));
    if (live !== null && live.scn >= endScn)
      return live.scn > copyScn ? path => editUsers(path, () => live.users) : null;
    const isKept = await this.#keptIn(store, incarnation);
    const known = live !== null && live.scn > copyScn ? live : { scn: copyScn, users: null };
    const later = (await this.#newestAfter(known.scn, origin, course)) ?? known.users;
    if (later === null && isKept === null) return null;
    return path => editUsers(path, own => (later ?? own).filter(isKept ?? (() => true)));
  }

  /** Those at the end of the archive. `name` is that of the copy. Throws as `editFor` does. */
  async inArchive(store: ObjectStore, incarnation: string, name: string): Promise<UserRows> {
    const users = await whileSpaceLasts(this.#host, name, new AbortController().signal, signal =>
      this.#archived(store, incarnation, null, { name, signal }),
    );
    return users.filter((await this.#keptIn(store, incarnation)) ?? (() => true));
  }

  /** Those of the newest archived state that can be read. Null if none is later than `knownScn`. */
  async #newestAfter(knownScn: Scn, origin: RestoredOrigin, course: RestoreCourse): Promise<UserRows | null> {
    const { store, incarnation, endScn, readableUntil, gapScns } = origin;
    if (knownScn >= endScn) return null;
    let cause: ObError | undefined;
    const warn = (at: Scn | null): void => {
      if (cause === undefined || at === null) return;
      course.warn(
        `its passwords and tokens are those of ${momentText(at)}, even if they were revoked later: ${cause.message}`,
      );
    };
    for (const until of [readableUntil, ...gapScns.filter(each => each > knownScn).toReversed()]) {
      try {
        const users = await this.#archived(store, incarnation, until, course);
        warn(until);
        return users;
      } catch (error) {
        // An earlier time is how an operator gets around damage or a gap in the later log.
        if (!isObError(error) || !isUnrestorable(error)) throw error;
        cause ??= error;
      }
    }
    warn(knownScn);
    return null;
  }

  #archived(
    store: ObjectStore,
    incarnation: string,
    until: Scn | null,
    { name, signal }: Omit<RestoreCourse, 'warn'>,
  ): Promise<UserRows> {
    const mustFit = (fileBytes: number): Promise<void> => mustHaveSpace(this.#host, name, fileBytes, 0);
    const read = async (path: string): Promise<UserRows> => {
      try {
        await copyArchive(
          { store, clock: this.#host.clock, identity: { incarnation } },
          until,
          { path, signal, mustFit },
          () => {},
        );
        return withUsers(path, (_database, users) => users) ?? [];
      } catch (error) {
        signal.throwIfAborted();
        throw fileError(path, error);
      } finally {
        await rm(path, { force: true });
      }
    };
    return this.#turns.run(() => this.#staging.withExportPath(0, read));
  }

  /** A dropped tenant's log has ended, so only the catalogue has its later revocations. Null without any. */
  async #keptIn(
    store: ObjectStore,
    incarnation: string,
  ): Promise<((user: readonly Cell[]) => boolean) | null> {
    const place = `${store.name} ${store.traits?.keyId}`;
    if (this.#known.place !== place) this.#known = { place, keys: new Set(), catalogue: new Catalogue() };
    const known = this.#known;
    const { records, keys } = await readNewRecords(store, known.keys);
    for (const record of records) known.catalogue.add(record);
    known.keys = keys;
    const revoked = known.catalogue.tenant(incarnation)?.drop?.revokedTokens ?? [];
    const names = new Set(revoked.map(token => tokenUserPrefix + withoutExpiry(token)));
    return names.size === 0 ? null : ([name]) => !names.has(withoutExpiry(String(name)));
  }
}

const lacksLogOrBackup = new Set<ObError['code']>([
  'OBS_ARCHIVE_NO_BACKUP',
  'OBS_ARCHIVE_BACKUP_MISSING',
  'OBS_ARCHIVE_GAP',
  'OBS_ARCHIVE_NOT_ENOUGH_LOG',
]);

/** Whether a second attempt to read that state would fail too. */
const isUnrestorable = (error: ObError): boolean =>
  error.kind === 'corrupt' || lacksLogOrBackup.has(error.code) || isCold(error);

const fileError = (path: string, error: unknown): ObError =>
  isObError(error) ? error : new ObError('OBS_EXPORT_FAILED', { path, why: String(error) }, error);

/** Undefined for a state from before the tenant's first commit, which creates the users. */
function withUsers<Result>(
  path: string,
  use: (database: Database.Database, users: UserRows) => Result,
): Result | undefined {
  const database = new Database(path, { fileMustExist: true });
  try {
    if (database.prepare("SELECT 1 FROM sqlite_schema WHERE name = '__obs_user'").get() === undefined) return;
    return use(database, database.prepare<[], Cell[]>(selectUsers).raw().all());
  } finally {
    database.close();
  }
}

function editUsers(path: string, change: (own: UserRows) => UserRows): void {
  try {
    withUsers(path, (database, own) => {
      const users = change(own);
      if (isDeepStrictEqual(users, own)) return;
      // A cascade into an adopted table would run the tenant's triggers in the server.
      database.exec('PRAGMA foreign_keys = OFF; PRAGMA secure_delete = ON; BEGIN; DELETE FROM __obs_user');
      const insert = database.prepare(upsertUser);
      for (const user of users) insert.run(user);
      database.exec('COMMIT');
      // Closing would not report a checkpoint that failed.
      database.pragma('wal_checkpoint(TRUNCATE)');
    });
  } catch (error) {
    throw fileError(path, error);
  }
}
