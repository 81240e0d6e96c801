/** Chooses the steps of a batch that can travel in one command: those that all run unless one fails. */
import { type LibsqlOptions, wholeSeparator } from '../mysql/libsql-command.ts';
import { wholeTransactionLength } from '../mysql/whole-transaction.ts';
import { pieceStatementsMax, pieceStatementsMin, wholeOptionsBytes } from './limits.ts';
import { type Batch, holds, type SqlText, type StepOutcome } from './requests.ts';

export interface JointCommand {
  readonly script: string;
  readonly whole: NonNullable<LibsqlOptions['whole']>;
  /** At least the size of the command. */
  readonly bytes: number;
}

type Outcomes = readonly StepOutcome[];
type TextOf = (statement: SqlText) => string | undefined;

/** A proxy takes a piece for a write, so it must begin with one. No statement of it is BEGIN or COMMIT. */
const writes = /^\s*(?:insert|replace|update|delete)\b/i;
const usesRows = /^\s*(?:insert|replace|update|delete|select|with|values)\b/i;

/** The transaction that the next step begins, from its BEGIN through its COMMIT. */
export function nextWhole(
  steps: Batch['steps'],
  outcomes: Outcomes,
  textOf: TextOf,
  bytesMax: number,
): JointCommand | undefined {
  const from = outcomes.length;
  const length = wholeTransactionLength(index => steps[index] && textOf(steps[index].stmt), from);
  if (length === 0) return undefined;
  const command = join(steps.slice(from, from + length), outcomes, textOf, bytesMax, true);
  return command.whole.length === length ? command : undefined;
}

/** The next steps of the open transaction. */
export function nextPiece(
  steps: Batch['steps'],
  outcomes: Outcomes,
  textOf: TextOf,
  bytesMax: number,
  lengthMax: number,
): JointCommand | undefined {
  const from = outcomes.length;
  if (!writes.test((steps[from] && textOf(steps[from].stmt)) ?? '')) return undefined;
  const rowTextOf: TextOf = statement => {
    const text = textOf(statement);
    return usesRows.test(text ?? '') ? text : undefined;
  };
  const command = join(steps.slice(from, from + lengthMax), outcomes, rowTextOf, bytesMax, false);
  return command.whole.length >= pieceStatementsMin ? command : undefined;
}

/**
 * The length of the next piece, after `ran` statements of the last. The steps behind a failure are sent
 * again, so a batch with many failures must get short pieces.
 */
export const pieceLengthAfter = (ran: number): number =>
  Math.min(Math.max(2 * ran, pieceStatementsMin), pieceStatementsMax);

/** Takes steps up to the first that has no text, does not fit, or would be skipped after their success. */
function join(
  steps: Batch['steps'],
  outcomes: Outcomes,
  textOf: TextOf,
  bytesMax: number,
  beginsInAutocommit: boolean,
): JointCommand {
  const texts: string[] = [];
  const whole: JointCommand['whole'] = [];
  const outcomeOf = (step: number): StepOutcome | undefined =>
    step >= outcomes.length && step < outcomes.length + whole.length ? { type: 'ok' } : outcomes[step];
  let bytes = wholeOptionsBytes;
  for (const { condition = null, stmt } of steps) {
    const text = textOf(stmt);
    if (text === undefined || text.length > bytesMax) break;
    if (condition !== null && !holds(condition, { at: outcomeOf }, beginsInAutocommit && whole.length === 0))
      break;
    const { args, named_args, want_rows } = stmt;
    const options = { args, named_args, want_rows, length: text.length };
    const size = Buffer.byteLength(text + JSON.stringify(options)) + wholeSeparator.length + 1;
    if (bytes + size > bytesMax) break;
    bytes += size;
    texts.push(text);
    whole.push(options);
  }
  return { script: texts.join(wholeSeparator), whole, bytes };
}
