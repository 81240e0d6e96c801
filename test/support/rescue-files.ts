/** Writes the SQL file of `reinstate` for two database files. */
import { readFileSync } from 'node:fs';
import { writeRescueFile } from '../../src/replica/rejoin/rescue-file.ts';

export function rescueOf(before: string, after: string, isExact = true) {
  const path = `${after}.sql`;
  const rescue = writeRescueFile({ before, after, isExact, mayHaveLost: true, path });
  return { ...rescue, script: readFileSync(path, 'utf8') };
}
