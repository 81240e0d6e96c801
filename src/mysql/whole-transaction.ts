/** Finds, by their first words, transactions that a client sent whole. The session decides how they run. */

const statementsMax = 1_000;
const begins = /^\s*(?:begin|start\s+transaction)[a-z\s]*(?:;\s*)?$/i;
const commits = /^\s*(?:commit|end)[a-z\s]*(?:;\s*)?$/i;

/** Counts the statements from a BEGIN at `at` through its COMMIT; 0 if there is no such transaction. */
export function wholeTransactionLength(textAt: (index: number) => string | undefined, at: number): number {
  if (!begins.test(textAt(at) ?? '')) return 0;
  for (let length = 2; length <= statementsMax; length++) {
    const text = textAt(at + length - 1);
    if (text === undefined || begins.test(text)) break;
    if (commits.test(text)) return length > 2 ? length : 0;
  }
  return 0;
}
