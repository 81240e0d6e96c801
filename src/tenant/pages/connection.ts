/** The SQLite connection type used in this folder. A connection is never passed to another thread. */
import type Database from 'better-sqlite3';

export type Connection = Database.Database;
