/**
 * Finds the values that a statement passes to the filters of sqlite-vec's searches, and whether each may be
 * NULL. It reads SQLite's bytecode, which shows them whatever views, triggers and joins they come through.
 */
import { functionPrefix } from '../../../builtins/functions/definition.ts';

/** A row of EXPLAIN. */
export interface Instruction {
  readonly opcode: string;
  readonly p1: number;
  readonly p2: number;
  readonly p3: number;
  readonly p4: unknown;
}

/** A function without arguments that throws, so it never returns NULL. */
export const nullFilterFunction = `${functionPrefix}null_filter`;

export interface SearchValues {
  /** sqlite-vec's plans of the searches. They are equal if the searches have the same filters. */
  readonly plans: string;
  /** For each value that may be NULL, the four characters that describe its filter in the plan. */
  readonly nullable: readonly string[];
}

/** A plan is `3` and a description of each argument, which begins with the vector and the count. */
const searchPlan = /^3\{___\}___(?:.{4})*$/;

/** Filters on metadata, on the distance and on the key. sqlite-vec handles a NULL partition correctly. */
const mistakesNull = /^[&*[]/;

/** For `<`, `<=`, `>` and `>=` on a metadata column, its position among those columns. */
export const orderedColumnOf = (filter: string): number | undefined =>
  /^&.[b-e]/.test(filter) ? filter.charCodeAt(1) - 'A'.charCodeAt(0) : undefined;

export function searchValuesOf(program: readonly Instruction[]): SearchValues {
  const [plans, nullable]: [string[], string[]] = [[], []];
  for (const [at, { opcode, p3, p4: plan }] of program.entries()) {
    if (opcode !== 'VFilter' || typeof plan !== 'string' || !searchPlan.test(plan)) continue;
    plans.push(plan);
    for (const [index, filter] of (plan.slice(1).match(/.{4}/g) ?? []).entries()) {
      if (!mistakesNull.test(filter)) continue;
      // The arguments follow the registers of the plan's number and of their count.
      for (const writer of valueWriters(program, lastWriter(program, p3 + 2 + index, at)))
        if (!isNeverNull(program, writer)) nullable.push(filter);
    }
  }
  return { plans: plans.join(), nullable };
}

const opcodes = (names: string): ReadonlySet<string> => new Set(names.split(' '));
const literals = opcodes('Integer Int64 Real String String8 Blob');
const copies = opcodes('Copy SCopy');
const writesP2 = literals
  .union(copies)
  .union(opcodes('Null Variable IntCopy Param Rowid IdxRowid VInitIn Not BitNot IsTrue ZeroOrNull'));
const writesP3 = opcodes(
  'Column VColumn Function PureFunc Add Subtract Multiply Divide Remainder Concat BitAnd BitOr ShiftLeft ShiftRight And Or',
);
/** The instruction after one of these may be skipped: in the last branch of CASE, or in an outer join. */
const skips = opcodes('Goto IfNullRow');

function lastBefore(
  program: readonly Instruction[],
  before: number,
  test: (instruction: Instruction) => boolean,
): number {
  let at = before - 1;
  while (at >= 0 && !test(program[at] as Instruction)) at -= 1;
  return at;
}

const writes = ({ opcode, p2, p3 }: Instruction, register: number): boolean =>
  (p2 === register && writesP2.has(opcode)) || (p3 === register && writesP3.has(opcode));

const lastWriter = (program: readonly Instruction[], register: number, before: number): number =>
  lastBefore(program, before, instruction => writes(instruction, register));

/** The values of IN are the records of a temporary index. Any other argument is one value. */
function valueWriters(program: readonly Instruction[], writer: number): number[] {
  const argument = program[writer];
  if (argument?.opcode !== 'VInitIn') return [writer];
  const opening = lastBefore(
    program,
    writer,
    ({ opcode, p1 }) => opcode.startsWith('Open') && p1 === argument.p1,
  );
  const writers: number[] = [];
  for (let at = opening + 1; at < writer; at++) {
    if (program[at]?.opcode !== 'IdxInsert' || program[at]?.p1 !== argument.p1) continue;
    const record = lastBefore(program, at, ({ opcode }) => opcode === 'MakeRecord');
    writers.push(lastWriter(program, program[record]?.p1 ?? 0, record));
  }
  return writers;
}

/** True for a literal, and for coalesce() that ends with a literal or with `nullFilterFunction`. */
function isNeverNull(program: readonly Instruction[], writer: number): boolean {
  const [previous, instruction] = [program[writer - 1], program[writer]];
  if (previous === undefined || instruction === undefined || skips.has(previous.opcode)) return false;
  // SQLite computes a constant expression once, and copies its result.
  if (copies.has(instruction.opcode))
    return writes(previous, instruction.p1) && isNeverNull(program, writer - 1);
  return literals.has(instruction.opcode) || instruction.p4 === `${nullFilterFunction}(0)`;
}
