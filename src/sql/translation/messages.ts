/** The messages between the main thread and a translation thread, and the form in which plans cross. */
import type { MessagePort } from 'node:worker_threads';
import { ObError, reviveError } from '../../base/errors.ts';
import { type ErrorMessage, errorMessage } from '../../tenant/worker-messages.ts';
import type { SessionDialect } from '../native/tenant-dialect.ts';
import type { DialectContext, Plan } from '../plan.ts';

export interface TranslationResults {
  split: readonly string[];
  countParameters: number;
  /** Null if a plan holds a function, which cannot leave the thread. */
  translate: readonly PlanMessage[] | null;
}

/** The methods of a context. A thread calls them on the main thread, and blocks for the result. */
export type Lookups = Pick<DialectContext, 'variable' | 'userVariable' | 'table' | 'isOwnDatabase'>;

export interface TranslationOrder {
  readonly job: keyof TranslationResults;
  readonly dialect: SessionDialect;
  readonly text: string;
  readonly session: Omit<DialectContext, keyof Lookups>;
}

export type ThreadMessage =
  | { readonly kind: 'lookup'; readonly method: keyof Lookups; readonly name: string }
  | { readonly kind: 'result'; readonly value: TranslationResults[keyof TranslationResults] }
  | { readonly kind: 'refused'; readonly error: ErrorMessage }
  | { readonly kind: 'thrown'; readonly error: unknown };

export interface ThreadData {
  /** The port that carries lookup results. */
  readonly lookups: MessagePort;
  /** Set to 1 when a lookup result has been sent. */
  readonly signal: Int32Array;
}

export const sessionOf = (context: DialectContext): TranslationOrder['session'] => ({
  tenant: context.tenant,
  sys: context.sys,
  schema: context.schema,
  user: context.user,
  connectionId: context.connectionId,
  noBackslashEscapes: context.noBackslashEscapes,
  clientName: context.clientName,
  ansiQuotes: context.ansiQuotes,
  pipesAsConcat: context.pipesAsConcat,
  noAutoValueOnZero: context.noAutoValueOnZero,
  textIsBytes: context.textIsBytes,
  parameterKinds: context.parameterKinds,
  selectLimit: context.selectLimit,
  safeUpdates: context.safeUpdates,
  refusesDifferences: context.refusesDifferences,
  countsChangedRows: context.countsChangedRows,
  timeZone: context.timeZone,
  defaultCollation: context.defaultCollation,
  autocommit: context.autocommit,
  inTransaction: context.inTransaction,
  readOnly: context.readOnly,
  lastInsertId: context.lastInsertId,
  rowCount: context.rowCount,
  foundRows: context.foundRows,
  wall: context.wall,
});

/** A plan whose errors are plain data: structured clone would drop their class and code. */
export type PlanMessage = Readonly<Record<string, unknown>>;

function withErrors(plan: object, convert: (error: never) => unknown): PlanMessage {
  const fields = Object.entries(plan).map(([name, value]: [string, unknown]): [string, unknown] => {
    if (value === undefined) return [name, value];
    if (name === 'error') return [name, convert(value as never)];
    if (name === 'warnings') return [name, (value as never[]).map(convert)];
    if (value !== null && /^(foundRows|arguments|result|values)$/.test(name))
      return [name, withErrors(value as object, convert)];
    return [name, value];
  });
  return Object.fromEntries(fields);
}

export function encodePlans(plans: readonly Plan[]): TranslationResults['translate'] {
  if (plans.some(plan => plan.kind === 'alter')) return null;
  return plans.map(plan => withErrors(plan, errorMessage));
}

export const decodePlans = (plans: readonly PlanMessage[]): readonly Plan[] =>
  plans.map(plan => withErrors(plan, reviveError) as unknown as Plan);

export const failureOf = (error: unknown): ThreadMessage =>
  error instanceof ObError ? { kind: 'refused', error: errorMessage(error) } : { kind: 'thrown', error };
