/** The differences from MySQL that programs do not report: those in the manual, and a fault of MySQL. */
import { listedAs } from '../differential/listed.ts';
import type { Finding } from './runner.ts';

/** What docs/reference/mysql.md lists, besides the differences of single statements. */
const documented: Readonly<Record<string, (finding: Finding) => boolean>> = {
  'a TEXT, BLOB or JSON column may have a literal as its default': ({ kind, mysql }) =>
    kind === 'accepted' && String(mysql).startsWith('1101 '),
  'a column that a dump declared stores characters that its set lacks': ({ kind, mysql, steps }) =>
    kind === 'accepted' &&
    /^(1366 Incorrect string|1267 |3854 |3988 )/.test(String(mysql)) &&
    steps.some(step => step.startsWith('-- load the dump')),
};

/** MySQL reads a table's expressions in the character set of the client that opens it, and so loses its names. */
export const isFaultOfMysql = ({ kind, mysql }: Finding): boolean =>
  kind === 'accepted' &&
  /^1054 Unknown column '[^']*[^ -~][^']*' in '(generated column|check constraint|functional index)/.test(
    String(mysql),
  );

/** The manual lets a write pass over an invalid value only in a row that its condition does not examine. */
const hasStoredInvalidValue = ({ kind, sql }: Finding): boolean =>
  kind === 'accepted' && !/^(?!ALTER).* WHERE /.test(sql);

/** What the manual says of the difference; undefined if it says nothing. */
export function documentedAs(finding: Finding): string | undefined {
  // A query of a view has the expressions of that view.
  const view = / shown\b/.test(finding.sql) ? finding.steps.findLast(step => / VIEW shown /.test(step)) : '';
  const listed = hasStoredInvalidValue(finding)
    ? undefined
    : listedAs({ ...finding, sql: `${finding.sql} ${view}` });
  return listed ?? Object.keys(documented).find(name => documented[name](finding));
}
