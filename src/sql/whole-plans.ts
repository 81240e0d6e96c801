/**
 * Translates statements that run together, before any of them runs: a transaction that arrived whole, or a
 * chain of writes in an open one. Must give the plans that they would get one by one, so it refuses those
 * that may depend on what an earlier one did.
 */
import { setImmediate } from 'node:timers/promises';
import type { Cell } from '../base/cell.ts';
import type { PlannedSchema } from '../tenant/engine.ts';
import { largeTextMin, statementsPerTurn } from './limits.ts';
import type { EnginePlan, Plan } from './plan.ts';
import { mayWrite } from './plan-writes.ts';
import type { StatementText, StatementTranslator } from './statement-translator.ts';

export interface ClientStatement extends StatementText {
  readonly parameters: readonly Cell[];
}

export interface WholeStep {
  readonly plan: EnginePlan;
  readonly plannedFor: PlannedSchema | undefined;
}

/** The session's counters, in either dialect. */
const mayReadSession = /last_insert_|row_count|found_rows|changes|@@/i;

const isIndependent = ({ text }: StatementText): boolean =>
  text.length < largeTextMin && !mayReadSession.test(text);

/** The plan of a write that can join a chain. */
export async function chainedPlan(
  translator: StatementTranslator,
  statement: ClientStatement,
): Promise<WholeStep | undefined> {
  if (!isIndependent(statement)) return undefined;
  const [plan, other] = await translator.translate(statement, statement.parameters);
  const isWrite = plan !== undefined && other === undefined && isPlainData(plan) && mayWrite(plan);
  return isWrite ? { plan, plannedFor: translator.plannedFor } : undefined;
}

/** The plans between BEGIN and COMMIT, or undefined if the statements must run one by one. */
export async function wholePlans(
  translator: StatementTranslator,
  statements: readonly ClientStatement[],
): Promise<WholeStep[] | undefined> {
  if (!statements.every(isIndependent)) return undefined;
  const steps: WholeStep[] = [];
  for (const [index, statement] of statements.entries()) {
    if ((index + 1) % statementsPerTurn === 0) await setImmediate();
    const translated = translator.translate(statement, statement.parameters);
    const [plan, other] = translated instanceof Promise ? await translated : translated;
    if (plan === undefined || other !== undefined) return undefined;
    if (index > 0 && index < statements.length - 1) {
      if (!isPlainData(plan)) return undefined;
      steps.push({ plan, plannedFor: translator.plannedFor });
    } else if (plan.warnings !== undefined || !(index === 0 ? isPlainBegin(plan) : isPlainCommit(plan)))
      return undefined;
  }
  return steps.some(({ plan }) => mayWrite(plan)) ? steps : undefined;
}

const isPlainBegin = (plan: Plan): boolean => plan.kind === 'begin' && !plan.readOnly && !plan.snapshot;

const isPlainCommit = (plan: Plan): boolean => plan.kind === 'commit' && !plan.chain;

const isPlainData = (plan: Plan): plan is EnginePlan =>
  plan.kind === 'engine' &&
  plan.class !== 'ddl' &&
  plan.class !== 'savepoint' &&
  plan.foundRows === undefined &&
  plan.clause === undefined;
