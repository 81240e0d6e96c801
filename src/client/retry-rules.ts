/**
 * Pure core of retries: what becomes of a command whose server was lost, and which reads a replica may serve.
 * It looks at keywords only. Any doubt classifies a statement as one that may commit, which is never sent
 * twice.
 */
import { requestIdClause } from '../api/client-protocol.ts';

export type CommandKind =
  /** The statement changes nothing. */
  | 'read'
  /** INSERT, UPDATE, DELETE or REPLACE: commits only with autocommit and outside a transaction. */
  | 'change'
  /** BEGIN, COMMIT, SET, USE: may commit an open transaction, and otherwise changes only the session. */
  | 'session'
  | 'rollback'
  /** The command runs no statement: it is a ping or a prepare. */
  | 'protocol'
  | 'other';

/** What a command can commit. A command without one may commit anything, any number of times. */
export type Effect =
  /** It commits nothing, and changes only its session or its open transaction. */
  | 'none'
  /** It changes rows: in the open transaction, or else in one transaction of its own. */
  | 'write'
  | 'begin'
  | 'commit'
  /** It may commit, but then leaves no transaction open. */
  | 'enclosed';

export interface Classification {
  readonly kind: CommandKind;
  readonly effect?: Effect | undefined;
  /** A SELECT from tables that takes no lock and does not depend on the server that runs it. */
  readonly isPlainSelect: boolean;
  readonly hasWeakHint: boolean;
  readonly kill?: Kill;
  /** It may be a locking read. */
  readonly mayLock?: boolean;
  /** It is known not to be a single ROLLBACK, and to change no setting or lock of the session. */
  readonly keepsSettings?: boolean;
  /** It reads no table. Drivers and pools send such commands by themselves, and drop their errors. */
  readonly isProbe?: boolean;
}

export interface Kill {
  readonly connectionId: number;
  readonly isQuery: boolean;
}

/** Longer texts are not examined. */
export const classifiedBytesMax = 65_536;

export const ofKind = (kind: CommandKind, effect?: Effect): Classification => ({
  kind,
  effect,
  isPlainSelect: false,
  hasWeakHint: false,
});

/** MySQL runs the content of comments that begin with `!` or `M!`, so those are not skipped. */
function statementStart(text: string): number {
  const skipped = /[\s(]+|\/\*(?!M?!)[^]*?\*\/|(?:--(?=\s)|#)[^\n]*/y;
  let at = 0;
  while (skipped.test(text)) at = skipped.lastIndex;
  return at;
}

const secondStatement = /;\s*\S/;
/**
 * The tokens that every dialect and SQL mode reads alike. That excludes comments, `[names]`, `$$strings$$`,
 * and a string with a backslash before its own kind of quote.
 */
const unambiguous = /[^'"`;#$[\\/-]+|'(?:[^'\\]|\\[^'])*'|"(?:[^"\\]|\\[^"])*"|`[\w ]*`|-(?!-)|\/(?!\*)/y;

function mayHaveSecondStatement(text: string): boolean {
  if (!secondStatement.test(text)) return false;
  let at = 0;
  while (unambiguous.test(text)) at = unambiguous.lastIndex;
  return secondStatement.test(text.slice(at));
}

const killStatement = /^kill\s+(?:(query)\s+|connection\s+)?(\d+)[\s;]*$/i;
const changes = /\b(?:insert|update|delete|replace)\b/i;
const needsLeader = /@@|\b(?:update|share|into|strong)\b/i;
/** Only before the first quote: further on, it may be part of a value. */
const weakHint = /^[^'"`]*?\bread_consistency\s*\(\s*weak\s*\)/i;

/** A comment may stand between the words of `FOR UPDATE`, `FOR SHARE` and `LOCK IN SHARE MODE`. */
const mayBeLockingRead = (text: string): boolean =>
  /\b(?:for|lock)\b/i.test(text) && /\b(?:update|share)\b/i.test(text);

/** It also matches a line of an UPDATE that begins with SET, which only closes a connection needlessly. */
const settingStatement = /(?:^|[;\n\r]|\*\/|\/\*M?!\d*)[ \t]*(?:set|use|lock|unlock|pragma)\b/i;

const plainWord =
  /^(?:with|show|explain|desc(?:ribe)?|insert|update|delete|replace|call|begin|start|commit|savepoint|release|create|alter|drop|truncate|rename|grant|revoke|analyze|optimize|vacuum)$/;

/** `mayBeSeveral`: the server would run a second statement. Otherwise it rejects the whole text. */
export function classify(text: string, mayBeSeveral = true): Classification {
  const at = statementStart(text);
  const word = /^[a-z]+\b/i.exec(text.slice(at, at + 16))?.[0].toLowerCase() ?? '';
  if (text.length > classifiedBytesMax)
    return { ...ofKind('other'), keepsSettings: !mayBeSeveral && plainWord.test(word) };
  if (mayBeSeveral && mayHaveSecondStatement(text))
    return { ...ofKind('other'), keepsSettings: !settingStatement.test(text) };
  const kill = word === 'kill' ? killStatement.exec(text.slice(at)) : null;
  if (kill !== null)
    return {
      ...ofKind('other'),
      keepsSettings: true,
      kill: { connectionId: Number(kill[2]), isQuery: kill[1] !== undefined },
    };
  const mayLock = (word === 'select' || word === 'with' || word === 'set') && mayBeLockingRead(text);
  if (word !== 'select' && (word !== 'with' || changes.test(text)))
    return {
      ...ofKind(kindOf(word, text), effectOf(word, text)),
      mayLock,
      keepsSettings: plainWord.test(word),
    };
  const isProbe = !/\bfrom\b/i.test(text);
  const isPlainSelect = !isProbe && !needsLeader.test(text);
  const hasWeakHint = text.includes('/*+') && weakHint.test(text);
  return { kind: 'read', effect: 'none', isPlainSelect, hasWeakHint, mayLock, isProbe, keepsSettings: true };
}

function kindOf(word: string, text: string): CommandKind {
  switch (word) {
    case 'show':
      return 'read';
    case 'explain':
    case 'describe':
    case 'desc':
      return changes.test(text) ? 'other' : 'read';
    case 'insert':
    case 'update':
    case 'delete':
    case 'replace':
    case 'savepoint':
    case 'release':
      return 'change';
    case 'begin':
    case 'commit':
    case 'use':
      return 'session';
    case 'start':
      return /\btransaction\b/i.test(text) ? 'session' : 'other';
    case 'set':
      return /\b(?:password|global)\b/i.test(text) ? 'other' : 'session';
    case 'rollback':
      // These two go on with a transaction.
      return /\b(?:to|chain)\b/i.test(text) ? 'change' : 'rollback';
    default:
      return 'other';
  }
}

function effectOf(word: string, text: string): Effect | undefined {
  // The client library resolves its own requests.
  if (text.includes(requestIdClause)) return undefined;
  switch (word) {
    case 'insert':
    case 'update':
    case 'delete':
    case 'replace':
    case 'with':
      return 'write';
    case 'begin':
    case 'start':
      return kindOf(word, text) === 'session' ? 'begin' : undefined;
    case 'commit':
    case 'end':
      return /\b(?:chain|release)\b/i.test(text) ? undefined : 'commit';
    case 'rollback':
      return /\bchain\b/i.test(text) ? undefined : 'none';
    case 'set':
      return /\b(?:password|global|persist\w*|autocommit)\b/i.test(text) ? undefined : 'none';
    case 'savepoint':
    case 'release':
    case 'use':
      return 'none';
    case 'pragma':
      // Migrations send these. Some others write, such as user_version.
      return /^\s*pragma\s+(?:(?:defer_)?foreign_key|table_|index_)/i.test(text) ? 'none' : undefined;
    default:
      return kindOf(word, text) === 'read' ? 'none' : undefined;
  }
}

export interface Interruption {
  readonly kind: CommandKind;
  /** `unsent`: the server was lost first. `refused`: it reported no effect. `sent`: it did not respond. */
  readonly progress: 'unsent' | 'refused' | 'sent';
  /** Whether a transaction was open on that server, and was lost with it. */
  readonly wasBound: boolean;
  /** Whether autocommit is on and no transaction is open. */
  readonly commitsAlone: boolean;
}

export type Recovery = 'resend' | 'transaction-lost' | 'outcome-unknown';

export function recoveryOf({ kind, progress, wasBound, commitsAlone }: Interruption): Recovery {
  const mayCommit = kind === 'other' || (wasBound ? kind === 'session' : kind === 'change' && commitsAlone);
  if (progress === 'sent' && mayCommit) return 'outcome-unknown';
  return wasBound && kind !== 'rollback' ? 'transaction-lost' : 'resend';
}

interface Failure {
  /** Whether a transaction was open as far as the client knew, and whether one is open now. */
  readonly wasOpen: boolean;
  readonly isOpen: boolean;
  /** The error is 1213, after which every client takes its transaction for ended. */
  readonly reportsRollback: boolean;
}

/**
 * Whether client and server still agree on the session after the proxy itself has failed a command. If not,
 * the connection must close. Frameworks assume that BEGIN, ROLLBACK, SET and USE succeed or that the
 * connection is dead, that COMMIT ends the transaction, and that no other error but 1213 does.
 */
export function keepsConnection(
  { kind, effect, keepsSettings = false }: Classification,
  { wasOpen, isOpen, reportsRollback }: Failure,
): boolean {
  if (!keepsSettings) return reportsRollback && kind === 'change';
  if (kind === 'session') return !isOpen && effect === 'commit';
  return reportsRollback || (isOpen === wasOpen && (kind !== 'other' || !isOpen));
}

/**
 * Whether such a connection closes without the error. Django switches autocommit on again after each COMMIT,
 * and would report "no effect, try again" as the outcome of the transaction that it has just stored.
 */
export const hidesError = (
  { kind, effect }: Classification,
  { wasOpen }: Failure,
  commitsAlone: boolean,
): boolean => kind === 'session' && effect === undefined && !wasOpen && !commitsAlone;
