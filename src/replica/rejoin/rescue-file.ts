/**
 * Writes the SQL file of `reinstate`, and proves it by a trial on the state at the failover. The file names
 * whatever it does not bring back.
 *
 * Triggers that only write virtual tables first go on firing, because they then follow the ids and rows of
 * the new primary. If the trial shows that they miss a change, the file is written again: with those triggers
 * suspended, and with the table's own changes.
 */
import { rmSync } from 'node:fs';
import type { Difference, SavedState } from '../../api/site/rejoin-types.ts';
import { messageOf } from '../../base/errors.ts';
import { virtualTableOf } from '../../base/virtual-table.ts';
import type { ComparedTable } from './compared-tables.ts';
import { comment } from './report-text.ts';
import { isIndex, type Report, type ReportOrder, reportRows } from './row-report.ts';
import { ScriptFile } from './script-file.ts';
import { isBookkeeping, ScriptTrial } from './script-trial.ts';
import { rebuildSql } from './indexed-words.ts';

export interface RescueOrder extends ReportOrder {
  readonly path: string;
  /** False if the log shows that no transaction was lost. */
  readonly mayHaveLost: boolean;
  /** The part of the work that an earlier attempt did not survive. */
  readonly omits?: { readonly what: 'trial' | 'changes'; readonly why: string } | undefined;
}

export type Rescue = Required<Pick<SavedState, 'changedRows' | 'differences'>>;

const headings = {
  exact: 'Changes of the transactions that the new primary lacks. Review them before you apply them there.',
  inexact: `The state at the fork point is no longer available. These are all differences from the new primary, and
some would undo its newer changes. Uncomment the statements that you want to apply.`,
  applying:
    'Apply this file with `obstandby sql TENANT < FILE`. Other clients may split its statements wrongly.',
  incomplete:
    'INCOMPLETE: as it is, this file does not restore the following. The saved .db file has all of it.',
} as const;

/** `before` must be a scratch file: it is opened for writing, though it keeps its contents. */
export function writeRescueFile(order: RescueOrder): Rescue {
  const draftPath = `${order.path}.draft`;
  try {
    using script = new ScriptFile(draftPath);
    const rescue = writeScript(order, script);
    const lines = [
      order.isExact ? headings.exact : headings.inexact,
      headings.applying,
      ...(rescue.differences.length > 0 ? [headings.incomplete] : []),
      ...rescue.differences.map(({ name, reason }) => `  ${name}: ${reason}`),
    ];
    using file = new ScriptFile(order.path);
    file.write(`${comment(lines.join('\n'))}\n`);
    for (const piece of script.pieces()) file.write(piece);
    file.write('COMMIT;\n');
    file.sync();
    return rescue;
  } finally {
    rmSync(draftPath, { force: true });
  }
}

function writeScript(order: RescueOrder, script: ScriptFile): Rescue {
  const { isExact, omits } = order;
  if (omits === undefined) return isExact ? writeTried(order, script) : writeInexact(order, script);
  if (omits.what === 'trial') return writeUntried(order, script, `the file could not be tried: ${omits.why}`);
  script.write('BEGIN;\n');
  const reason = `none of its changes could be read: ${omits.why}`;
  return { changedRows: 0, differences: [{ name: 'main', reason }] };
}

function draft(order: RescueOrder, script: ScriptFile, mayFill: (table: ComparedTable) => boolean): Report {
  script.truncate(0);
  return reportRows(order, mayFill, line => script.write(`${line}\n`));
}

function writeTried(order: RescueOrder, script: ScriptFile): Rescue {
  let suspended: ReadonlySet<string> = new Set();
  for (;;) {
    const report = draft(order, script, ({ name }) => !suspended.has(name.toLowerCase()));
    let failure: string | null;
    let missed = report.filled;
    try {
      using trial = new ScriptTrial(order, script, report);
      failure = trial.run();
      if (failure === null) missed = new Set(trial.missedByTriggers().map(({ name }) => name.toLowerCase()));
      if (failure === null && missed.size === 0)
        return { changedRows: report.changedRows, differences: trial.complete() };
    } catch (error) {
      // An unproved file is better than none, and than a tenant without its standby.
      return writeUntried(order, script, `the file could not be tried: ${messageOf(error)}`);
    }
    if (missed.isSubsetOf(suspended)) return writeUntried(order, script, `the file fails: ${failure}`);
    suspended = suspended.union(missed);
  }
}

function writeInexact(order: RescueOrder, script: ScriptFile): Rescue {
  const rescue = writeUntried(order, script, 'its changes are commented out');
  return order.mayHaveLost ? rescue : { ...rescue, differences: [] };
}

/** The operator has to edit such a script. Only an index without text of its own is left to its triggers. */
function writeUntried(order: RescueOrder, script: ScriptFile, reason: string): Rescue {
  const { changedRows, changed, filled } = draft(order, script, isIndex);
  for (const table of changed.filter(isIndex))
    if (!filled.has(table.name.toLowerCase()) && virtualTableOf(table.sql)?.options.get('content'))
      script.write(`${rebuildSql(table)}\n`);
  const names = changed.filter(table => !isBookkeeping(table)).map(({ name }) => name);
  // A script that fails may have nothing but changes of the schema.
  if (names.length === 0 && order.isExact) names.push('sqlite_schema');
  return { changedRows, differences: names.map((name): Difference => ({ name, reason })) };
}
