/**
 * Plans the statements that the session completes: SET, a call of a lock function, and SQL_CALC_FOUND_ROWS. Each is made
 * of ordinary queries, which `translate` plans.
 */
import { ObError } from '../../../base/errors.ts';
import { type DialectContext, type EnginePlan, lockFunctions, type Plan } from '../../plan.ts';
import type { StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { planSet } from './set-statement.ts';

type Translate = (text: string) => readonly Plan[];

const optionWord = new Set(['sql_calc_found_rows']);
const limitWord = new Set(['limit']);
const selectOptions = /^(all|distinct|distinctrow|high_priority|straight_join|sql_\w+)$/;

/** Null for any other statement. */
export function planSessionQuery(
  statement: StatementText,
  context: DialectContext,
  translate: Translate,
): readonly Plan[] | null {
  if (statement.word(0) === 'set') {
    const { plan, expressions } = planSet(statement, context);
    if (plan.kind !== 'set' || expressions.length === 0) return [plan];
    return withQuery(translate(`SELECT ${expressions.join(', ')}`), values => [{ ...plan, values }]);
  }
  if (statement.word(0) !== 'select' && statement.word(0) !== 'do') return null;
  for (let at = 1; selectOptions.test(statement.word(at)); at++)
    if (statement.word(at) === 'sql_calc_found_rows') return planCounted(statement, at, translate);
  return planLock(statement, translate);
}

const source = ({ text, tokens }: StatementText, from: number, to: number): string =>
  from < to ? text.slice(tokens[from]?.start, tokens[to - 1]?.end) : '';

/** Continues with the plan of a query. Its error, or its request for tables, is the statement's. */
function withQuery(plans: readonly Plan[], next: (query: EnginePlan) => readonly Plan[]): readonly Plan[] {
  const [plan] = plans;
  if (plan?.kind === 'engine') return next(plan);
  if (plan?.kind === 'tables' || plan?.kind === 'error') return plans;
  throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'this query on system views' });
}

function planCounted(statement: StatementText, option: number, translate: Translate): readonly Plan[] {
  const end = statement.tokens.length;
  const repeated = statement.find(option + 1, end, optionWord);
  if (repeated < end) throw statement.errorAt(repeated);
  const limit = statement.find(option, end, limitWord);
  const upTo = (to: number) => `${source(statement, 0, option)} ${source(statement, option + 1, to)}`;
  // The parameters of the LIMIT are the last ones.
  const parameters = statement.tokens
    .slice(0, limit)
    .filter(token => token.kind === 'parameter')
    .map((_, index) => ({ kind: 'client', index }) as const);
  return withQuery(translate(upTo(end)), query =>
    withQuery(translate(upTo(limit)), all => [
      {
        ...query,
        stable: false,
        foundRows: { parameters, ...all, sql: `SELECT count(*) FROM (${all.sql}\n)` },
      },
    ]),
  );
}

/** `SELECT GET_LOCK(name, timeout) [AS alias]`. Anywhere else the function is refused: the engine cannot wait for it. */
function planLock(statement: StatementText, translate: Translate): readonly Plan[] | null {
  const action = lockFunctions.find(name => name === statement.word(1));
  if (action === undefined || statement.symbol(2) !== '(') return null;
  const cursor = new TokenCursor(statement, 2);
  const [from, to] = cursor.brackets();
  const isAliased = cursor.take('as') || cursor.at === cursor.end - 1;
  const name = isAliased ? cursor.nameOrString() : source(statement, 1, to + 1);
  if (!cursor.done) return null;
  const wanted = action === 'get_lock' ? 2 : Number(action !== 'release_all_locks');
  if ((from === to ? 0 : statement.list(from, to).length) !== wanted)
    throw new ObError('OBS_SQL_FUNCTION_ARGUMENTS', { name: action });
  const column = { name, declaredType: 'BIGINT', table: null, originColumn: null };
  // With a first column of its own, the query is never taken for a lock call again.
  return withQuery(translate(`SELECT 0, ${source(statement, from, to) || 'NULL'}`), query => [
    { kind: 'lock', action, arguments: query, columns: statement.word(0) === 'do' ? [] : [column] },
  ]);
}
