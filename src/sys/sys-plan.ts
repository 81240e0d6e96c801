/**
 * A change of the sys tenant that reads, decides, and only then writes. Its writes travel to the worker as
 * one message, together with the rows that it read. The worker commits only if those are unchanged.
 * Otherwise the plan runs again, so it must have no other effect than its writes. Frequent changes are plans.
 */
import { assert } from '../base/assert.ts';
import type { Cell } from '../base/cell.ts';
import { sysRowsMax } from '../base/limits.ts';
import type { EngineSession, StatementResult, WholeStatement } from '../tenant/engine.ts';

export type SysRow = Readonly<Record<string, Cell>>;

export interface Draft {
  /** Sees none of the plan's writes, so it must come before them. */
  readonly query: (sql: string, ...parameters: Cell[]) => Promise<SysRow[]>;
  readonly write: (sql: string, ...parameters: Cell[]) => void;
}

/** A plan runs again if the rows that it read have changed, so it must have no effect besides its writes. */
export type Plan<Value> = (draft: Draft) => Value | Promise<Value>;

export interface Drafted<Value> {
  readonly value: Value;
  /** The queries, each with the rows that it returned. */
  readonly guards: readonly WholeStatement[];
  readonly writes: readonly WholeStatement[];
}

/** Runs a plan with the queries going to `read`, and writes nothing. */
export async function drafted<Value>(
  plan: Plan<Value>,
  read: EngineSession['execute'],
): Promise<Drafted<Value>> {
  const guards: WholeStatement[] = [];
  const writes: WholeStatement[] = [];
  const value = await plan({
    async query(sql, ...parameters) {
      assert(writes.length === 0, 'a plan reads before it writes');
      const request = sysStatement(sql, parameters);
      const result = await read(request);
      assert(result.kind === 'rows', 'a query of the sys tenant has rows');
      guards.push({ ...request, expectedRows: result.rows });
      return sysRows(result);
    },
    write: (sql, ...parameters) => void writes.push(sysStatement(sql, parameters)),
  });
  return { value, guards, writes };
}

export const sysStatement = (sql: string, parameters: readonly Cell[]): WholeStatement => ({
  sql,
  parameters,
  rowsMax: sysRowsMax,
});

export function sysRows(result: StatementResult): SysRow[] {
  assert(result.kind === 'rows', 'a query of the sys tenant has rows');
  return result.rows.map(row =>
    Object.fromEntries(result.columns.map((column, index) => [column.name, row[index] ?? null])),
  );
}
