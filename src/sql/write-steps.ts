/** Runs a multi-table write. Its first plan is a query, whose single value is a parameter of the others. */
import type { Cell } from '../base/cell.ts';
import type { EnginePlan, Plan } from './plan.ts';

type Answer =
  | { readonly kind: 'rows'; readonly rows: readonly (readonly Cell[])[] }
  | { readonly kind: 'ok'; readonly changes: number };

export const areSteps = (plans: readonly Plan[]): boolean =>
  plans.some(
    plan => plan.kind === 'engine' && plan.parameters?.some(({ kind }) => kind === 'first-result') === true,
  );

const savepoint = (verb: string): EnginePlan => ({
  kind: 'engine',
  class: 'savepoint',
  sql: `${verb} "several tables"`,
  parameters: [],
});

/** Inside a transaction. Returns the number of changed rows. If a step fails, the others are undone. */
export async function runSteps(
  plans: readonly EnginePlan[],
  execute: (plan: EnginePlan) => Promise<Answer>,
): Promise<number> {
  let [value, changes]: [Cell, number] = [null, 0];
  await execute(savepoint('SAVEPOINT'));
  try {
    for (const plan of plans) {
      const parameters = plan.parameters?.map(each =>
        each.kind === 'first-result' ? ({ kind: 'value', value } as const) : each,
      );
      const answer = await execute({ ...plan, ...(parameters && { parameters }), earlierChanges: changes });
      if (answer.kind === 'rows') value = answer.rows[0]?.[0] ?? null;
      else changes += answer.changes;
    }
  } catch (error) {
    // The failure may have ended the transaction, and the savepoint with it.
    await execute(savepoint('ROLLBACK TO'))
      .then(() => execute(savepoint('RELEASE')))
      .catch(() => undefined);
    throw error;
  }
  await execute(savepoint('RELEASE'));
  return changes;
}
