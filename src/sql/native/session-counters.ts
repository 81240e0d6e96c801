/**
 * `last_insert_rowid()`, `changes()` and `total_changes()`. Sessions share SQLite's connections, whose
 * counters would report another client's writes, so a statement gets the session's values as constants. Must
 * refuse a call for which that is not what a connection to a file would give.
 */
import { ObError } from '../../base/errors.ts';
import type { DialectContext } from '../plan.ts';
import { type Call, callsIn, edited, type Nodes, splitAt, tokenTree } from './token-tree.ts';

const counterNames = /^(last_insert_rowid|changes|total_changes)$/;
export const mayCallCounter = (sql: string): boolean => /last_insert_rowid|changes/i.test(sql);
const counterCalls = (nodes: Nodes): Call[] =>
  callsIn(nodes, counterNames).filter(({ list }) => list.inside?.length === 0);

function refuse({ name }: Call, where: string, nextStep: string): never {
  throw new ObError('OBS_SQL_COUNTER', { name: name.text, where, nextStep });
}

/** For a query or a write. Throws OBS_SQL_COUNTER. */
export function withSessionCounters(sql: string, context: DialectContext): string {
  if (!mayCallCounter(sql)) return sql;
  const tree = tokenTree(sql);
  const calls = counterCalls(tree);
  const edits = calls.map(call => {
    const { name, list } = call;
    const value = context.variable(`sqlite.${name.text}`) ?? null;
    if (value === null)
      refuse(
        call,
        'here, because this session does not know the write that it is about',
        "Use RETURNING or the counts in that write's result. With a libSQL client, batch() and transaction() keep one session.",
      );
    if (name.text === 'total_changes' && tree.some(({ text }) => /^(into|set|delete)$/.test(text)))
      refuse(call, 'in a write, because it leaves out the rows of triggers and cascades', 'Use changes().');
    if (name.text === 'last_insert_rowid' && followsInsertedRow(tree, call, calls.length === 1))
      refuse(
        call,
        'where the statement itself may already have inserted a row',
        'Read it first, and bind the value. In INSERT … SELECT, (SELECT last_insert_rowid()) works too.',
      );
    return { start: name.start, end: list.end, text: `(${String(value)} + 0)` };
  });
  return edited(sql, tree, edits);
}

/** SQLite changes the value with each row that a statement inserts. */
function followsInsertedRow(tree: Nodes, { name }: Call, isOnlyCall: boolean): boolean {
  const [, target] = splitAt(tree, /^into$/);
  if (target === undefined) return false;
  const startOf = (word: string): number => target.find(({ text }) => text === word)?.start ?? Infinity;
  if (name.start > startOf('returning')) return true;
  if (startOf('values') < startOf('select')) {
    const [, rows = []] = splitAt(target, /^values$/);
    return rows[1]?.text === ',' && name.start > rows[1].start;
  }
  if (!target.some(({ text }) => text === 'from' || text === 'union')) return false;
  // SQLite runs such a subquery once, for the first row.
  const isSubquery = target.some(
    ({ inside }) => inside?.length === 3 && inside[0]?.text === 'select' && inside[1] === name,
  );
  return !(isSubquery && isOnlyCall && startOf('union') > name.start);
}

/**
 * A stored definition calls the function of the shared connection. That is right only in a trigger, for a
 * write that has just happened in it or has fired it. Throws OBS_SQL_COUNTER.
 */
export function refuseStoredCounters(sql: string): void {
  if (!mayCallCounter(sql)) return;
  const tree = tokenTree(sql);
  const [head = [], ...steps] = splitAt(tree, /^(begin|;)$/);
  const isAfterInsert = head.some(({ text }, at) => text === 'after' && head[at + 1]?.text === 'insert');
  const known = new Set(isAfterInsert ? ['last_insert_rowid'] : []);
  for (const step of [head, ...steps]) {
    for (const call of counterCalls(step))
      if (!known.has(call.name.text))
        refuse(
          call,
          'in a view, a default, or a trigger that has not made the write itself',
          'Pass the value in the statement, or use NEW in a trigger.',
        );
    const verb = step[0]?.text ?? '';
    if (/^(insert|replace|update|delete)$/.test(verb)) known.add('changes');
    if (/^(insert|replace)$/.test(verb)) known.add('last_insert_rowid');
  }
}
