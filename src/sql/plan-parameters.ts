/**
 * Builds the parameter values for a plan's SQLite statement.
 *
 * A DOUBLE without a fraction stays a REAL in the SQLite dialect. MySQL writes that value as `1` where SQLite
 * writes `1.0`, and JavaScript drivers send every number as a DOUBLE. So the MySQL dialect keeps the REAL
 * only where it cannot become text: in a result column, and in a column without a type. A tenant may bind
 * integers instead: see `whole-doubles.ts`.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import { admitPollMs, admitWaitMs } from '../base/limits.ts';
import { sqliteTokens, tokenName } from '../base/sqlite-script.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { Parameter } from '../tenant/engine.ts';
import type { DialectContext, EnginePlan, PlanParameter } from './plan.ts';
import type { SessionState } from './session-state.ts';

/** `doubles` lists the positions the client sent as FLOAT or DOUBLE, and `decimals` those sent as DECIMAL. */
export type ClientParameters = readonly Cell[] & {
  readonly doubles?: ReadonlySet<number>;
  readonly decimals?: ReadonlySet<number>;
};

export function bind(wanted: readonly PlanParameter[] | undefined, given: readonly Cell[]): readonly Cell[] {
  if (wanted === undefined) return given;
  return wanted.map(parameter => {
    if (parameter.kind !== 'client') return parameter.kind === 'value' ? parameter.value : null;
    const value = given[parameter.index];
    if (value === undefined) {
      throw new ObError('OBS_SQL_PARAMETER_COUNT', {
        command: 'EXECUTE',
        given: given.length,
        wanted: wanted.length,
      });
    }
    return value;
  });
}

/** As `bind`, for the engine. `keepsReal` takes the position of a `?` in the plan. */
export function bindTyped(
  plan: EnginePlan,
  given: ClientParameters,
  keepsReal: (position: number) => boolean,
): readonly Parameter[] {
  const values = bind(plan.parameters, plan.clause === undefined ? given : given.slice(0, -1));
  const { doubles } = given;
  if (doubles === undefined) return values;
  return values.map((value, position) => {
    const source = plan.parameters?.[position] ?? { kind: 'client', index: position };
    const isDouble = typeof value === 'number' && source.kind === 'client' && doubles.has(source.index);
    return isDouble && keepsReal(position) ? { real: value } : value;
  });
}

/**
 * Waits until a server that has just started knows the tenant's rule. Only the SQLite dialect needs it to
 * find rows. A weak read does not wait, because it must work without the root service. Throws
 * OBS_TENANT_NOT_OPEN.
 */
export async function awaitWholeDoubles(state: SessionState, text: string, clock: Clock): Promise<void> {
  if (state.settings.dialect !== 'sqlite' || state.isWeakRead(text)) return;
  const { tenant } = state.owner;
  await tenant.admit();
  for (
    const deadline = clock.now() + admitWaitMs;
    state.wholeDoubles === null;
    await sleep(clock, admitPollMs)
  )
    if (clock.now() >= deadline)
      throw new ObError('OBS_TENANT_NOT_OPEN', {
        tenant: tenant.name,
        state: 'waiting for the root service',
      });
}

const known = new WeakMap<EnginePlan, ReadonlySet<number>>();

/** The positions of the `?` whose values a plan of the MySQL dialect returns or stores without conversion. */
export function unconvertedPositions(plan: EnginePlan, context: DialectContext): ReadonlySet<number> {
  const positions = known.get(plan) ?? findUnconverted(plan.sql, context);
  known.set(plan, positions);
  return positions;
}

function findUnconverted(sql: string, context: DialectContext): ReadonlySet<number> {
  const tokens = [...sqliteTokens(sql)];
  const words = tokens.map(token => token.text);
  const name = (at: number): string => tokenName(sql, tokens[at]);
  const target = words[0] === 'update' ? 1 : words.indexOf('into') + 1;
  const columns =
    (target === 0 ? null : context.table(name(target)))?.columns.filter(each => !each.generated) ?? [];
  const isUntyped = (wanted: string | undefined): boolean =>
    columns.some(each => each.name.toLowerCase() === wanted && /^(any)?$/i.test(each.declaredType));
  const inserted = (item: number): string | undefined =>
    words[target + 1] === '(' ? name(target + 2 + 2 * item) : columns[item]?.name.toLowerCase();
  const positions = new Set<number>();
  let [position, depth, item, clause] = [0, 0, 0, ''];
  for (const [at, word] of words.entries()) {
    depth += Number(word === '(') - Number(word === ')');
    if (depth === 0 && /^(select|values|set|from|where|on)$/.test(word)) clause = word;
    if (depth === 0) item = 0;
    else if (depth === 1 && word === ',') item++;
    if (word !== '?') continue;
    const around = `${words[at - 2]} ${words[at - 1]} ? ${words[at + 1] ?? ';'}`;
    const isKept =
      clause === 'select'
        ? words[0] === 'select' &&
          (depth === 0 ? / (select|,) \? (as|from|[,;])$/.test(around) : around === 'typeof ( ? )')
        : clause === 'values'
          ? depth === 1 && /[(,] \? [,)]$/.test(around) && isUntyped(inserted(item))
          : clause === 'set' && /= \? (where|[,;])$/.test(around) && isUntyped(name(at - 2));
    if (isKept) positions.add(position);
    position++;
  }
  return positions;
}
