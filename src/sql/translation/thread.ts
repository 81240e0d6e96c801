/** Entry point of a translation thread: runs the dialects on one large text at a time. */
import { getPriority, setPriority } from 'node:os';
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import { translateStatement } from '../client-statements.ts';
import { ColumnstoreDialect } from '../columnstore-dialect.ts';
import { MysqlDialect } from '../dialect/translate.ts';
import { translationNiceness } from '../limits.ts';
import { NativeDialect } from '../native/dialect.ts';
import type { DialectContext } from '../plan.ts';
import {
  encodePlans,
  failureOf,
  type Lookups,
  type ThreadData,
  type ThreadMessage,
  type TranslationOrder,
  type TranslationResults,
} from './messages.ts';

const port = must(parentPort, 'this file runs in a thread');
const { lookups, signal } = workerData as ThreadData;
const mysql = new MysqlDialect();
const dialects = { mysql, sqlite: new NativeDialect(mysql), duckdb: new ColumnstoreDialect(mysql) };

const send = (message: ThreadMessage): void => port.postMessage(message);

// Only Linux keeps a priority for each thread.
if (process.platform === 'linux') {
  try {
    setPriority(Math.min(19, getPriority() + translationNiceness));
  } catch {
    // A sandbox may forbid the call; only latency depends on it.
  }
}

port.on('message', (order: TranslationOrder) => {
  try {
    send({ kind: 'result', value: run(order) });
  } catch (error) {
    send(failureOf(error));
  }
});

function run({ job, dialect, text, session }: TranslationOrder): TranslationResults[typeof job] {
  if (job === 'split') return dialects[dialect].splitStatements(text, session);
  if (job === 'countParameters') return dialects[dialect].countParameters(text, session);
  const context: DialectContext = {
    ...session,
    variable: remote('variable'),
    userVariable: remote('userVariable'),
    table: remote('table'),
    isOwnDatabase: remote('isOwnDatabase'),
  };
  return encodePlans(translateStatement(dialects[dialect], text, context));
}

/** Asks the main thread once for each name. */
function remote<Method extends keyof Lookups>(method: Method): Lookups[Method] {
  const known = new Map<string, unknown>();
  const lookUp = (name: string): unknown => {
    if (!known.has(name)) {
      Atomics.store(signal, 0, 0);
      send({ kind: 'lookup', method, name });
      // A late notification for the previous lookup may end a wait too.
      while (Atomics.load(signal, 0) === 0) Atomics.wait(signal, 0, 0);
      known.set(name, must(receiveMessageOnPort(lookups), 'the result of a lookup').message);
    }
    return known.get(name);
  };
  return lookUp as Lookups[Method];
}
