/**
 * The path of a tenant's database file in its directory, shared by the main thread, the worker and code that
 * copies the file.
 */
import { join } from 'node:path';

export const databasePath = (directory: string): string => join(directory, 'db', 'tenant.db');

export const checksumsPath = (directory: string): string => join(directory, 'db', 'checksums');
