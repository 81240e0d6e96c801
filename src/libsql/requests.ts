/** The request bodies of Hrana over HTTP, versions 1 to 3, and the conditions of a batch. */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { sqliteTokens } from '../base/sqlite-script.ts';
import { parseStrictJson } from '../codec/untrusted-input.ts';
import { listOf, statementFields } from '../mysql/libsql-command.ts';
import { conditionDepthMax, containersMax } from './limits.ts';

type Condition =
  | { readonly type: 'ok' | 'error'; readonly step: number }
  | { readonly type: 'not'; readonly cond: Condition }
  | { readonly type: 'and' | 'or'; readonly conds: readonly Condition[] }
  | { readonly type: 'is_autocommit' };

function conditionOf(depth: number): z.ZodType<Condition> {
  const inner = depth === 0 ? z.never('is nested too deeply') : conditionOf(depth - 1);
  return z.discriminatedUnion('type', [
    z.object({ type: z.literal(['ok', 'error']), step: z.uint32() }),
    z.object({ type: z.literal('not'), cond: inner }),
    z.object({ type: z.literal(['and', 'or']), conds: listOf(inner) }),
    z.object({ type: z.literal('is_autocommit') }),
  ]);
}

const text = z.object({ sql: z.string().nullish(), sql_id: z.int32().nullish() });
const stmt = text.extend(statementFields);
const step = z.object({ condition: conditionOf(conditionDepthMax).nullish(), stmt });
const batch = z.object({ steps: listOf(step) });

const request = z.discriminatedUnion('type', [
  z.object({ type: z.literal('execute'), stmt }),
  z.object({ type: z.literal('batch'), batch }),
  text.extend({ type: z.literal('sequence') }),
  text.extend({ type: z.literal('describe') }),
  z.object({ type: z.literal('store_sql'), sql_id: z.int32(), sql: z.string() }),
  z.object({ type: z.literal('close_sql'), sql_id: z.int32() }),
  z.object({ type: z.literal('get_autocommit') }),
  z.object({ type: z.literal('close') }),
]);

export type SqlText = z.output<typeof text>;
export type Statement = z.output<typeof stmt>;
export type Batch = z.output<typeof batch>;
export type StreamRequest = z.output<typeof request>;

const baton = z.string().nullish();

/** A cursor and version 1 have a single request. */
export interface RequestBody {
  readonly baton?: string | null | undefined;
  readonly requests: readonly StreamRequest[];
}

const pipelineBody = z.object({ baton, requests: listOf(request) });
const bodyOf = (only: StreamRequest, given?: string | null): RequestBody => ({
  baton: given,
  requests: [only],
});

export const bodiesByPath: Readonly<Record<string, z.ZodType<RequestBody>>> = {
  'v1/execute': z.object({ stmt }).transform(body => bodyOf({ type: 'execute', ...body })),
  'v1/batch': z.object({ batch }).transform(body => bodyOf({ type: 'batch', ...body })),
  'v2/pipeline': pipelineBody,
  'v3/pipeline': pipelineBody,
  'v3/cursor': z.object({ baton, batch }).transform(body => bodyOf({ type: 'batch', ...body }, body.baton)),
};

/** Undefined for a statement that neither begins nor ends a transaction. */
export function controlOf(sql: SqlText['sql']): 'begin' | 'commit' | 'rollback' | undefined {
  const [verb, second, third, fourth] = sqliteTokens(sql ?? '');
  if (verb?.text === 'begin') return 'begin';
  if (verb?.text === 'commit' || verb?.text === 'end') return 'commit';
  return verb?.text === 'rollback' && [second, third, fourth].every(token => token?.text !== 'to')
    ? 'rollback'
    : undefined;
}

export function startsWithRollback([first]: readonly StreamRequest[]): boolean {
  if (first?.type === 'execute') return controlOf(first.stmt.sql) === 'rollback';
  if (first?.type === 'batch') return controlOf(first.batch.steps[0]?.stmt.sql) === 'rollback';
  return (first?.type === 'sequence' || first?.type === 'describe') && controlOf(first.sql) === 'rollback';
}

/** Counts the `{` and `[` outside strings. */
function containersIn(json: Buffer): number {
  let [count, isInString] = [0, false];
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === 0x5c) at++;
    else if (byte === 0x22) isInString = !isInString;
    else if (!isInString && (byte === 0x7b || byte === 0x5b)) count++;
  }
  return count;
}

/** Throws OBS_LIBSQL_REQUEST. */
export function parseBody<Body>(schema: z.ZodType<Body>, bytes: Buffer): Body {
  if (containersIn(bytes) > containersMax(bytes.length))
    throw new ObError('OBS_LIBSQL_REQUEST', { what: 'it has too many objects; send smaller batches' });
  const json = parseStrictJson(bytes);
  if (json === undefined) throw new ObError('OBS_LIBSQL_REQUEST', { what: 'the body is not JSON in UTF-8' });
  const parsed = schema.safeParse(json);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw new ObError('OBS_LIBSQL_REQUEST', { what: `${issue?.path.join('.') || 'body'}: ${issue?.message}` });
}

/** Null if the step was skipped. */
export type StepOutcome = { readonly type: 'ok' | 'error' } | null;

/** `outcomes` has an entry for each earlier step. */
export function holds(
  condition: Condition,
  outcomes: { at(step: number): StepOutcome | undefined },
  isAutocommit: boolean,
): boolean {
  switch (condition.type) {
    case 'ok':
    case 'error':
      return outcomes.at(condition.step)?.type === condition.type;
    case 'not':
      return !holds(condition.cond, outcomes, isAutocommit);
    case 'and':
      return condition.conds.every(each => holds(each, outcomes, isAutocommit));
    case 'or':
      return condition.conds.some(each => holds(each, outcomes, isAutocommit));
    case 'is_autocommit':
      return isAutocommit;
  }
}
