/**
 * Plans the statements that the session completes: SET, a call of a lock function, and SQL_CALC_FOUND_ROWS.
 * Each is made of ordinary queries, which `translate` plans.
 */
import { ObError } from '../../../base/errors.ts';
import { valueType } from '../../../builtins/values/value-type.ts';
import {
  type Assignment,
  type DialectContext,
  type EnginePlan,
  lockFunctions,
  type LockPlan,
  type Plan,
} from '../../plan.ts';
import { scaleVariable } from '../../session-settings.ts';
import { mysqlName } from '../lex/portable-text.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { planSet } from './set-statement.ts';

type Translate = (text: string) => readonly Plan[];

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
    return withQuery(translate(`SELECT ${expressions.join(', ')}`), values => {
      const assignments = plan.assignments.flatMap((each): Assignment[] => {
        const result = values.resultTypes?.[each.column ?? -1];
        const type = valueType(result?.type ?? '');
        if (result?.isUnrounded === true)
          statement.differs(
            'a variable keeps fewer digits of a quotient or an average',
            'ROUND it to the digits that you want',
          );
        if (each.scope !== 'user' || type.kind !== 'decimal') return [each];
        return [each, { scope: 'session', name: scaleVariable(each.name), value: type.scale }];
      });
      return [{ ...plan, assignments, values, warnings: [...(plan.warnings ?? []), ...statement.warnings] }];
    });
  }
  if (statement.word(0) !== 'select' && statement.word(0) !== 'do') return null;
  for (let at = 1; selectOptions.test(statement.word(at)); at++)
    if (statement.word(at) === 'sql_calc_found_rows') return planCounted(statement, at, translate);
  return planLock(statement, translate);
}

/** Continues with the plan of a query. Its error, or its request for tables, is the statement's. */
function withQuery(plans: readonly Plan[], next: (query: EnginePlan) => readonly Plan[]): readonly Plan[] {
  const [plan] = plans;
  if (plan?.kind === 'engine') return next(plan);
  if (plan?.kind === 'tables' || plan?.kind === 'error') return plans;
  throw notSupported('this query on system views');
}

function planCounted(statement: StatementText, option: number, translate: Translate): readonly Plan[] {
  const end = statement.tokens.length;
  const repeated = statement.find(option + 1, end, 'sql_calc_found_rows');
  if (repeated < end) throw statement.errorAt(repeated);
  const limit = statement.find(option, end, 'limit');
  const upTo = (to: number) => `${statement.source(0, option)} ${statement.source(option + 1, to)}`;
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

const clauseWords = ['from', 'where', 'having', 'union', 'limit'];

/**
 * A SELECT or DO without tables, whose items begin with a lock call, as `IF(GET_LOCK(name, 0), 1, NULL)`
 * does. Such a call is always evaluated, so the session can make it first. Anywhere else the function is
 * refused: the engine cannot wait for it.
 */
function planLock(statement: StatementText, translate: Translate): readonly Plan[] | null {
  const { tokens } = statement;
  const isCall = (at: number): boolean =>
    statement.symbol(at + 1) === '(' && lockFunctions.some(name => name === statement.word(at));
  if (!tokens.some((_, at) => isCall(at)) || new TokenCursor(statement).has(...clauseWords)) return null;
  const [calls, args, items]: [LockPlan['calls'][number][], string[], string[]] = [[], [], []];
  for (const [start, end] of statement.list(1, tokens.length)) {
    let at = start;
    while (!isCall(at) && (statement.symbol(at) === '(' || statement.symbol(at + 1) === '(')) at++;
    const action = lockFunctions.find(name => name === statement.word(at));
    if (action === undefined || !isCall(at)) return null;
    const [from, to] = new TokenCursor(statement, at + 1).brackets();
    if (tokens.slice(to, end).some((token, after) => token.kind === 'parameter' || isCall(to + after)))
      return null;
    const argumentCount = action === 'get_lock' ? 2 : Number(action !== 'release_all_locks');
    if ((from === to ? 0 : statement.list(from, to).length) !== argumentCount)
      throw new ObError('OBS_SQL_FUNCTION_ARGUMENTS', { name: action });
    calls.push({ action, argumentCount });
    if (from < to) args.push(statement.source(from, to));
    const hasNoAlias = statement.symbol(end - 1) === ')' || tokens[end - 1]?.kind === 'number';
    const alias = hasNoAlias ? ` AS ${mysqlName(statement.source(start, end))}` : '';
    items.push(`${statement.source(start, at)} CAST(? AS SIGNED) ${statement.source(to + 1, end)}${alias}`);
  }
  // With a first column of its own, the query is never taken for a lock call again.
  return withQuery(translate(`SELECT ${['0', ...args].join(', ')}`), query =>
    withQuery(translate(`SELECT ${items.join(', ')}`), result => [
      { kind: 'lock', calls, arguments: query, result: statement.word(0) === 'do' ? null : result },
    ]),
  );
}
