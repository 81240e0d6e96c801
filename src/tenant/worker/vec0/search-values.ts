/**
 * Finds the values that a statement passes to the filters of sqlite-vec's searches, and whether each may be
 * NULL. It reads SQLite's bytecode, which shows them whatever views, triggers and joins they come through.
 */
import { functionPrefix } from '../../../builtins/functions/definition.ts';

/** A row of EXPLAIN. */
export interface Instruction {
  readonly addr: number;
  readonly opcode: string;
  readonly p1: number;
  readonly p2: number;
  readonly p3: number;
  readonly p4: unknown;
}

/** The code of a statement or of one trigger. An instruction's address is its index. */
type Program = readonly Instruction[];

/** A function without arguments that throws, so it never returns NULL. */
export const nullFilterFunction = `${functionPrefix}null_filter`;

export interface SearchValues {
  /** sqlite-vec's plans of the searches. They are equal if the searches have the same filters. */
  readonly plans: string;
  /** The number of values that may be NULL. */
  readonly nullable: number;
}

/** A plan is `3` and four characters for each argument, which begin with the vector and the count. */
const searchPlan = /^3\{___\}___(?:.{4})*$/;

/** Filters on metadata, on the distance and on the key. sqlite-vec handles a NULL partition correctly. */
const mistakesNull = /^[&*[]/;

export function searchValuesOf(listing: readonly Instruction[]): SearchValues {
  const plans: string[] = [];
  let nullable = 0;
  for (const [row, { addr, opcode, p3, p4: plan }] of listing.entries()) {
    if (opcode !== 'VFilter' || typeof plan !== 'string' || !searchPlan.test(plan)) continue;
    plans.push(plan);
    const end = listing.findIndex((next, at) => at > row && next.addr === 0);
    const program = listing.slice(row - addr, end < 0 ? undefined : end);
    // The arguments follow the registers of the plan's number and of their count.
    for (const [index, filter] of (plan.slice(1).match(/.{4}/g) ?? []).entries())
      if (mistakesNull.test(filter)) nullable += countNullable(program, p3 + 2 + index, addr);
  }
  return { plans: plans.join(), nullable };
}

const opcodes = (names: string): ReadonlySet<string> => new Set(names.split(' '));
const literals = opcodes('Integer Int64 Real String String8 Blob');
const copies = opcodes('Copy SCopy');
const rowids = opcodes('Rowid IdxRowid');
const writesP2 = literals
  .union(copies)
  .union(rowids)
  .union(opcodes('Null Variable IntCopy Param Sequence VInitIn Not BitNot IsTrue ZeroOrNull'));
const writesP3 = opcodes(
  'Column VColumn Function PureFunc Add Subtract Multiply Divide Remainder Concat BitAnd BitOr ShiftLeft ShiftRight And Or',
);
/** These jump over the last branch of CASE, and over a value of an outer join that has found no row. */
const skips = opcodes('Goto IfNullRow');

function lastBefore(program: Program, before: number, test: (instruction: Instruction) => boolean): number {
  let at = before - 1;
  while (at >= 0 && !test(program[at] as Instruction)) at -= 1;
  return at;
}

/** The code of an IN expression ends with AddImm. */
const writes = ({ opcode, p1, p2, p3 }: Instruction, register: number): boolean =>
  (p1 === register && opcode === 'AddImm') ||
  (p2 === register && writesP2.has(opcode)) ||
  (p3 === register && writesP3.has(opcode));

/** The values of IN are the records of a temporary index. Any other argument is one value. */
function countNullable(program: Program, register: number, search: number): number {
  const writer = lastBefore(program, search, instruction => writes(instruction, register));
  const argument = program[writer];
  if (argument?.opcode !== 'VInitIn') return Number(!isNeverNull(program, writer, search));
  // A list that occurs twice is computed once.
  const index =
    program.find(({ opcode, p1 }) => opcode === 'OpenDup' && p1 === argument.p1)?.p2 ?? argument.p1;
  return program.filter(({ addr, opcode, p1 }) => {
    if (opcode !== 'IdxInsert' || p1 !== index) return false;
    const record = lastBefore(program, addr, instruction => instruction.opcode === 'MakeRecord');
    return !isJustSet(program, program[record]?.p1 ?? 0, record, record);
  }).length;
}

/** True if the instruction before `at` gives the register a value that is never NULL at `use`. */
function isJustSet(program: Program, register: number, at: number, use: number): boolean {
  const previous = program[at - 1];
  return previous !== undefined && writes(previous, register) && isNeverNull(program, at - 1, use);
}

/** True for a literal, a row id, and coalesce() that ends with one of these or with `nullFilterFunction`. */
function isNeverNull(program: Program, writer: number, use: number): boolean {
  const instruction = program[writer];
  const skipsWriter = ({ opcode, p2 }: Instruction): boolean => skips.has(opcode) && p2 > writer && p2 <= use;
  if (instruction === undefined || lastBefore(program, writer, skipsWriter) >= 0) return false;
  // SQLite computes a constant expression once, and copies its result.
  if (copies.has(instruction.opcode)) return isJustSet(program, instruction.p1, writer, use);
  // An outer join gives a cursor a row of NULLs.
  if (rowids.has(instruction.opcode))
    return !program.some(({ opcode, p1 }) => opcode === 'NullRow' && p1 === instruction.p1);
  return literals.has(instruction.opcode) || instruction.p4 === `${nullFilterFunction}(0)`;
}
