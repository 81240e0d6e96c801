/** Parses BEGIN, COMMIT, ROLLBACK, savepoints, table locks, USE, KILL, and statements accepted as no-ops. */
import { isSystemDatabase } from '../../database-names.ts';
import type { Plan } from '../../plan.ts';
import { quoteName } from '../print/fragment.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';

/** Null when the statement is none of these. */
export function planTransaction(statement: StatementText): readonly Plan[] | null {
  const cursor = new TokenCursor(statement);
  const verb = cursor.word();
  switch (verb) {
    case 'begin': {
      cursor.at++;
      const mode = cursor.takeOne('work', 'immediate', 'deferred', 'exclusive');
      const immediate = mode === 'immediate' || mode === 'exclusive';
      cursor.take('transaction');
      cursor.expectEnd();
      return [{ kind: 'begin', readOnly: false, ...(immediate && { immediate }) }];
    }
    case 'start':
      return [startTransaction(cursor)];
    case 'commit':
    case 'rollback':
      return [endTransaction(cursor, verb)];
    case 'savepoint':
    case 'release':
      return [savepoint(cursor, verb)];
    case 'use': {
      cursor.at++;
      const schema = cursor.nameOrString();
      cursor.expectEnd();
      return [
        {
          kind: 'use',
          schema: isSystemDatabase(schema) ? schema.toLowerCase() : schema,
        },
      ];
    }
    case 'kill': {
      cursor.at++;
      const query = cursor.takeOne('connection', 'query') === 'query';
      const connectionId = cursor.integer();
      cursor.expectEnd();
      return [{ kind: 'kill', connectionId, query }];
    }
    case 'lock':
    case 'unlock':
      cursor.at++;
      if (cursor.expectOne('table', 'tables', 'instance') === 'instance') throw refusedLock('LOCK INSTANCE');
      return [verb === 'lock' ? lockTables(cursor) : { kind: 'unlock' }];
    case 'flush':
      if (cursor.has('lock', 'export')) throw refusedLock('FLUSH TABLES with a lock');
      return [{ kind: 'commit' }];
    case 'do':
      // The expressions are not evaluated, so none may have an effect.
      if (statement.tokens.some((_, at) => ['(', ':='].includes(statement.symbol(at))))
        throw notSupported('DO with a function or an assignment; use SELECT');
      return [{ kind: 'ok' }];
    default:
      return null;
  }
}

const refusedLock = (what: string): Error =>
  notSupported(`${what}; dump in one transaction, as mysqldump --single-transaction does`);

/** A read lock blocks no writer, but its holder sees one snapshot. Dumps add LOCAL, and need no more. */
function lockTables(cursor: TokenCursor): Plan {
  if (cursor.has('write')) return { kind: 'lock-tables' };
  if (!cursor.parts().every(part => part.has('local')))
    cursor.statement.differs('a READ lock blocks no writer', 'use WRITE, or READ LOCAL for a snapshot');
  return { kind: 'begin', readOnly: true, locksTables: true };
}

function startTransaction(cursor: TokenCursor): Plan {
  cursor.expect('start');
  if (cursor.word() === 'slave' || cursor.word() === 'replica')
    throw notSupported(`START ${cursor.word().toUpperCase()}`);
  cursor.expect('transaction');
  let access: 'only' | 'write' | undefined;
  let snapshot = false;
  while (!cursor.done) {
    if (cursor.take('read')) access = cursor.expectOne('only', 'write');
    else {
      cursor.expect('with', 'consistent', 'snapshot');
      snapshot = true;
    }
    if (!cursor.done) cursor.expectSymbol(',');
  }
  if (access === 'write')
    return { kind: 'begin', readOnly: false, writes: true, ...(snapshot && { snapshot }) };
  const readOnly = access === 'only';
  return snapshot && !readOnly ? { kind: 'begin', readOnly, snapshot } : { kind: 'begin', readOnly };
}

function endTransaction(cursor: TokenCursor, kind: 'commit' | 'rollback'): Plan {
  cursor.at++;
  cursor.takeOne('work', 'transaction');
  if (kind === 'rollback' && cursor.take('to')) {
    cursor.take('savepoint');
    const name = cursor.name();
    cursor.expectEnd();
    return {
      kind: 'engine',
      class: 'savepoint',
      sql: `ROLLBACK TO ${quoteName(name)}`,
      savepointWanted: name,
    };
  }
  let chain = false;
  if (cursor.take('and')) {
    chain = !cursor.take('no');
    cursor.expect('chain');
  }
  if (cursor.take('no')) cursor.expect('release');
  else if (cursor.word() === 'release') throw notSupported('COMMIT RELEASE');
  cursor.expectEnd();
  return chain ? { kind, chain } : { kind };
}

function savepoint(cursor: TokenCursor, verb: 'savepoint' | 'release'): Plan {
  cursor.at++;
  if (verb === 'release') cursor.take('savepoint');
  const name = cursor.name();
  cursor.expectEnd();
  const plan = { kind: 'engine', class: 'savepoint' } as const;
  if (verb === 'savepoint') return { ...plan, sql: `SAVEPOINT ${quoteName(name)}` };
  return { ...plan, sql: `RELEASE ${quoteName(name)}`, savepointWanted: name };
}
