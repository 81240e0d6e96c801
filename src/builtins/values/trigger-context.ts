/**
 * What a write tells the triggers that it fires. Sessions share the writer and a trigger takes no parameters,
 * so the context travels as a comment at the end of the write, and stored functions read it while that runs.
 */

export interface TriggerContext {
  /** The session's time zone. It is absent for UTC. */
  readonly zone?: string | undefined;
  /** The table that the statement itself changes, in lower case. */
  readonly table?: string;
  /** True if the rows that REPLACE removes fire DELETE triggers. */
  readonly replaces?: boolean;
  /** True if the session has turned foreign keys off, so that none of them acts. */
  readonly keysOff?: true;
  /** True if the session refuses a row that is not stored as in MySQL. */
  readonly checksRows?: boolean;
}

const opening = ' /*triggers ';

export const triggerContextComment = (context: TriggerContext): string =>
  `${opening}${JSON.stringify(context).replaceAll('*', '\\u002a')}*/`;

export function triggerContextIn(sql: string): TriggerContext | undefined {
  const at = sql.endsWith('}*/') ? sql.lastIndexOf(opening) : -1;
  try {
    return at < 0 ? undefined : (JSON.parse(sql.slice(at + opening.length, -2)) as TriggerContext);
  } catch {
    return undefined; // The comment is a client's own.
  }
}

/** A thread runs one statement at a time. */
let running: TriggerContext = {};

export const runningContext = (): TriggerContext => running;

export function withTriggerContext<Result>(context: TriggerContext, run: () => Result): Result {
  running = context;
  try {
    return run();
  } finally {
    running = {};
  }
}
