/** A state of a database that is not the current one, as a staged commit reads it (`staged-commit.ts`). */
import type { Connection } from './connection.ts';
import type { ReadPage } from './freelist.ts';

export interface PageSource {
  readonly read: ReadPage;
  /** False if the page need not be written, so that it need not be compared either. */
  mayDiffer(pgno: number): boolean;
}

/** The state that a staged commit leads to. It may read its unchanged pages from the database. */
export interface TargetState extends PageSource {
  /** The root pages of its tables and indexes. */
  readonly roots: readonly number[];
  /** The disk space that `close` gives back. */
  readonly temporaryBytes?: number;
  /** Call before the database overwrites a page for which `mayDiffer` is false. */
  keep(pgno: number): void;
  close(): void;
}

export const rootPages = (database: Connection): number[] =>
  database.prepare<[], number>('SELECT rootpage FROM sqlite_schema WHERE rootpage > 0').pluck().all();
