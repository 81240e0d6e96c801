/** The differences from MySQL that programs do not report: those in the manual, and those that are still open. */
import { listedAs } from '../differential/listed.ts';
import type { Finding } from './runner.ts';

/** What docs/reference/mysql.md lists, besides the differences of single statements. */
const documented: Readonly<Record<string, (finding: Finding) => boolean>> = {
  'a TEXT, BLOB or JSON column may have a literal as its default': ({ kind, mysql }) =>
    kind === 'accepted' && String(mysql).startsWith('1101 '),
  'a column stores characters that its character set lacks': ({ kind, mysql }) =>
    kind === 'accepted' && String(mysql).startsWith('1366 Incorrect string value'),
};

/** What the manual says of the difference; undefined if it says nothing. */
export const documentedAs = (finding: Finding): string | undefined =>
  listedAs(finding) ?? Object.keys(documented).find(name => documented[name](finding));

/**
 * The steps that are not drawn yet, because they are known to differ. `--all` draws them too.
 *
 * The grammar also lacks SET TRANSACTION inside a transaction, which MySQL rejects and a tenant may accept. It
 * has no parameters, second client, foreign key of text or to its own table, or upsert that meets two keys.
 */
const undrawn: Readonly<Record<string, RegExp>> = {
  'an upsert of several rows with their ids reports another of them, and may set LAST_INSERT_ID()':
    /\), \(.* ON DUPLICATE KEY UPDATE k/,
};

export const isUndrawn = (step: string): boolean =>
  Object.values(undrawn).some(pattern => pattern.test(step));
