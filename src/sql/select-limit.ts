/** Applies `sql_select_limit` to the plan of a statement in the MySQL or the SQLite dialect. */
import { sqliteTokens } from '../base/sqlite-script.ts';
import type { DialectContext, Plan } from './plan.ts';

/** A query's own LIMIT prevails. SQLite allows none after VALUES. */
function limited(sql: string, limit: number): string {
  let [depth, end, isSelect] = [0, 0, false];
  for (const token of sqliteTokens(sql)) {
    if (token.text === ';') break;
    ({ end } = token);
    depth += Number(token.text === '(') - Number(token.text === ')');
    if (depth > 0) continue;
    if (token.text === 'limit' || token.text === 'explain') return sql;
    if (token.text === 'select' || token.text === 'values') isSelect = token.text === 'select';
  }
  return isSelect ? `${sql.slice(0, end)} LIMIT ${limit}` : sql;
}

export function withSelectLimit(
  plans: readonly Plan[],
  { selectLimit: limit }: DialectContext,
): readonly Plan[] {
  if (limit === undefined) return plans;
  return plans.map(plan => {
    if (plan.kind === 'rows') return { ...plan, rows: plan.rows.slice(0, limit) };
    if (plan.kind === 'view') return { ...plan, sql: limited(plan.sql, limit) };
    const isQuery = plan.kind === 'engine' && (plan.class === 'select' || plan.class === 'show');
    return isQuery ? { ...plan, sql: limited(plan.sql, limit), stable: false } : plan;
  });
}
