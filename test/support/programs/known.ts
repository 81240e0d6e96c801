/** The differences from MySQL that programs do not report: those in the manual, and a fault of MySQL. */
import { listedAs } from '../differential/listed.ts';
import type { Finding } from './runner.ts';
import { isWrite } from './side.ts';

/** What docs/reference/mysql.md lists, besides the differences of single statements. */
const documented: Readonly<Record<string, (finding: Finding) => boolean>> = {
  'a TEXT, BLOB or JSON column may have a literal as its default': ({ kind, mysql }) =>
    kind === 'accepted' && String(mysql).startsWith('1101 '),
};

/** MySQL reads a table's expressions in the character set of the client that opens it, and so loses its names. */
export const isFaultOfMysql = ({ kind, mysql }: Finding): boolean =>
  kind === 'accepted' &&
  /^1054 Unknown column '[^']*[^ -~][^']*' in '(generated column|check constraint|functional index)/.test(
    String(mysql),
  );

/**
 * The same write with a condition that every plan computes whole for each row, if MySQL alone has failed it
 * over an invalid value. If the two sides agree on that, they differ only in the rows that they examine.
 */
export function examiningEveryRow({ kind, sql, mysql }: Finding): string | undefined {
  if (kind !== 'accepted' || !/^(1292|1365|3156) /.test(String(mysql)) || !isWrite(sql)) return undefined;
  let depth = 0;
  const outer = sql.replaceAll(/'[^']*'|./gs, token => {
    depth += Number(token === '(') - Number(token === ')');
    return depth > 0 || token.length > 1 ? '_'.repeat(token.length) : token;
  });
  const [from, to] = / WHERE (.*?)(?: ORDER BY | LIMIT |; | -- |$)/d.exec(outer)?.indices[1] ?? [];
  return from === undefined
    ? undefined
    : `${sql.slice(0, from)}IF(${sql.slice(from, to)}, 1, 0)${sql.slice(to)}`;
}

/**
 * The same step, for which MySQL sorts the rows into their groups. If it collects the groups in a temporary
 * table instead, as it may without an index, it rounds a sum of quotients after each row.
 */
export const sortingGroups = (step: string): string =>
  /\b(SUM|AVG)\(.* \/ .* GROUP BY /.test(step)
    ? step.replace(/\bSELECT (SQL_BIG_RESULT )?/, 'SELECT SQL_BIG_RESULT ')
    : step;

/** What the manual says of the difference; undefined if it says nothing. */
export function documentedAs(finding: Finding): string | undefined {
  // A query of a view has the expressions of that view.
  const view = / shown\b/.test(finding.sql) ? finding.steps.findLast(step => / VIEW shown /.test(step)) : '';
  const listed =
    finding.kind === 'accepted' ? undefined : listedAs({ ...finding, sql: `${finding.sql} ${view}` });
  return listed ?? Object.keys(documented).find(name => documented[name](finding));
}
