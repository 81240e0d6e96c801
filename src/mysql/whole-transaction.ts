/** Finds the transactions that a client has sent whole, by their first words. The session decides whether one runs that way. */

const statementsMax = 1_000;
const begins = /^\s*(?:begin|start\s+transaction)[a-z\s]*(?:;\s*)?$/i;
const commits = /^\s*(?:commit|end)[a-z\s]*(?:;\s*)?$/i;

/** The number of statements from a BEGIN at index `at` to its COMMIT, both included. 0 if there is no such transaction. */
export function wholeTransactionLength(textAt: (index: number) => string | undefined, at: number): number {
  if (!begins.test(textAt(at) ?? '')) return 0;
  for (let length = 2; length <= statementsMax; length++) {
    const text = textAt(at + length - 1);
    if (text === undefined || begins.test(text)) break;
    if (commits.test(text)) return length > 2 ? length : 0;
  }
  return 0;
}
