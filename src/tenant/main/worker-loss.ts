/** Decides whose fault the end of a worker process is, and which work may keep a worker for long. Pure. */
import { sqliteTokens } from '../../base/sqlite-script.ts';
import { digestedBytesMax, digestOf } from '../../base/statement-digest.ts';
import { blamedKillMs } from '../isolation/limits.ts';
import { firstWord } from '../statement-guard.ts';
import type { OperationName, Statement } from '../worker-messages.ts';
import type { LossCause, ProcessLoss } from '../worker-start.ts';
import type { ChannelRequest } from './lost-requests.ts';

/** The requests that run a session's SQL. The others are the server's own work. */
const statementKinds: ReadonlySet<OperationName> = new Set([
  'read',
  'write',
  'describe',
  'step',
  'transaction',
  'openCursor',
  'fetch',
  'commit',
] as const);

/** These rightly take as long as the database is large. */
const maintenanceWords = new Set(['ALTER', 'ANALYZE', 'DROP', 'PRAGMA', 'REINDEX', 'VACUUM']);

/** Other objects are created at once, or by a query, which has the time limit of any other. */
function createsIndex(sql: string): boolean {
  const [verb, object] = sqliteTokens(sql);
  return verb?.text === 'create' && (object?.text === 'index' || object?.text === 'unique');
}

export const runsStatements = ({ kind }: ChannelRequest): boolean => statementKinds.has(kind);

const statementOf = ({ request }: ChannelRequest): Statement | undefined =>
  'statement' in request ? request.statement : undefined;

/** The request's SQL. That of a batch is joined, up to the length that is shown. */
function sqlOf(sent: ChannelRequest): string | undefined {
  const { request } = sent;
  if ('sql' in request) return request.sql;
  if (!('whole' in request)) return statementOf(sent)?.sql;
  return request.whole?.statements.map(({ sql }) => sql.slice(0, digestedBytesMax)).join('; ');
}

export const withoutValues = (sql: string): string => digestOf(sql.slice(0, digestedBytesMax), true);

/** The request's SQL without its values. */
export function shownStatementOf(sent: ChannelRequest | undefined): string | null {
  const sql = sent && sqlOf(sent);
  return sql === undefined ? null : withoutValues(sql);
}

/** True if it is left to finish, however long it takes, while no other tenant waits for its worker. */
export function isMaintenance(sent: ChannelRequest | undefined): boolean {
  if (sent === undefined || !runsStatements(sent)) return true;
  const statement = statementOf(sent);
  // Maintenance can run a tenant's endless expression, so KILL QUERY or a drain must be able to end it.
  if (statement === undefined || sent.settler.limit?.reason !== undefined) return false;
  return statement.internal || maintenanceWords.has(firstWord(statement.sql)) || createsIndex(statement.sql);
}

/** These come from outside the process, so they say nothing about what it was running. */
const sentSignals: ReadonlySet<string> = new Set(['SIGKILL', 'SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT']);

export const lossBySignal = (signal: string): ProcessLoss =>
  sentSignals.has(signal)
    ? { cause: 'killed', why: `its process was killed with ${signal}` }
    : { cause: 'crash', why: `its process crashed with ${signal}` };

/** A process that is killed from outside is usually running something innocent. */
export const blamesTurn = (cause: LossCause, turnMs: number): boolean =>
  cause !== 'killed' || turnMs >= blamedKillMs;
