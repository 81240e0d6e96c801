/**
 * Exact versions of the functions that SQLite's own only approximate. Statements call these. A definition
 * that is stored in the schema calls SQLite's, so that other programs can read the file.
 */
import type { ClientFunctions } from './arguments.ts';
import { jsonVersions } from './json.ts';
import { momentVersions } from './moment-arithmetic.ts';
import { formatVersions } from './moment-formats.ts';
import { stringVersions } from './strings.ts';

export const serverVersions: ClientFunctions = {
  ...stringVersions,
  ...momentVersions,
  ...formatVersions,
  ...jsonVersions,
};
