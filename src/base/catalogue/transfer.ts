/** Errors of adopting and exporting SQLite files, and of rewinds. */
import type { CatalogueRow } from '../error-kind.ts';

export const transferErrors = {
  OBS_ADOPT_SOURCE: {
    message: 'cannot adopt {path}: {why}',
    hint: 'No tenant was created. Check the file with sqlite3 and PRAGMA integrity_check. Decrypt an encrypted database first.',
  },
  OBS_ADOPT_TEMPORARY_DIRECTORY: {
    message: 'cannot make a temporary copy in {path}: {why}',
    hint: 'No tenant was created. Set TMPDIR to a writable directory with room for the database. In a container with a read-only root, mount a volume or a tmpfs on /tmp.',
  },
  OBS_ADOPT_HOT_JOURNAL: {
    message:
      'cannot adopt {path}: it has a hot journal, {path}-journal, from a transaction that was interrupted',
    hint: "No tenant was created. Roll the transaction back: as the file's owner, open it with sqlite3 and run PRAGMA quick_check. Do not delete the journal.",
  },
  OBS_ADOPT_UNSUPPORTED: {
    message: 'cannot adopt {path}: a tenant could not use {objects}',
    hint: 'No tenant was created. Tenants load no extensions, functions or collations. Drop or change these objects in a copy of the file, with a program that has them.',
  },
  OBS_ADOPT_FOREIGN_KEYS: {
    message:
      'cannot adopt {path}: its foreign keys would delete or change rows of {tables} if they were enforced',
    hint: 'No tenant was created. Add --foreign-keys on if the application or its driver turns foreign keys on, and --foreign-keys off if it does not. To see which, run PRAGMA foreign_keys in the application.',
  },
  OBS_ADOPT_NAME: {
    message: "its tenant name '{tenant}' {why}",
    hint: 'A name has at most 63 letters, digits, "_" and "-", and is not sys. Rename the file; or leave it out with --exclude, and adopt it with obstandby tenant create NAME --from-sqlite FILE.',
  },
  OBS_ADOPT_DIFFERENT: {
    message: "tenant '{tenant}' exists, but it has another origin or the file has changed since its adoption",
    hint: 'Nothing was changed. To keep both, use --prefix. If the file is newer and the tenant has no writes of its own, drop the tenant and run the command again. If the tenant is newer, use --exclude.',
  },
  OBS_ADOPT_UPLOAD: {
    message: 'the upload of the database failed: {why}',
    hint: 'No tenant was created. Check the free disk space of the server, then run the command again.',
  },
  OBS_ADOPT_REPLICAS: {
    kind: 'unavailable',
    message: "tenant '{tenant}' did not get its replicas: {why}",
    hint: 'No tenant was created. Try again: a majority of the servers is enough. To check them, run obstandby cluster status.',
  },
  OBS_SIGN_UP_BUSY: {
    kind: 'unavailable',
    message: 'the server is already copying {max} databases',
    hint: 'No tenant was created. Try again shortly.',
  },
  OBS_SIGN_UP_NOT_PRIMARY: {
    kind: 'unavailable',
    message: "template '{template}' is not a primary at this site",
    hint: "No tenant was created. Sign up at the site of the template's primary. If that site is lost, fail over first.",
  },
  OBS_SIGN_UP_NOT_RECOVERED: {
    kind: 'unavailable',
    message: "tenant '{tenant}' already exists, but has not been recovered at this site",
    hint: 'No tenant was created. If that site is still down, run obstandby failover --all, and repeat the call.',
  },
  OBS_SIGN_UP_SCOPE: {
    message:
      "token '{name}' can only sign up tenants from template '{template}', without a root password or an earlier time",
    hint: 'Nothing was changed. For anything else, use a token with the scope read or operate. If OBSTANDBY_PASSWORD is set, unset it.',
  },
  OBS_EXPORT_FAILED: {
    message: 'cannot export to {path}: {why}',
    hint: 'No file was written, and an export never replaces one. Check the path and the free disk space, then run the command again.',
  },
  OBS_REWIND_TIME: {
    message: 'cannot rewind to that time: {why}',
    hint: 'Nothing was changed. Check the time and its zone; obstandby archive list shows the restorable times.',
  },
  OBS_REWIND_FILE: {
    message: 'cannot restore the past state into {path}: {why}',
    hint: 'No row was changed. Check the free disk space of the server, then run the command again.',
  },
} as const satisfies Record<string, CatalogueRow>;
