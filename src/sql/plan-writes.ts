/** Decides which plans a read-only session or transaction refuses: all but those known to write nothing. */
import { databaseNameVariable } from './database-names.ts';
import { isSessionDefault } from './isolation.ts';
import { localZoneVariable } from './native/local-zone.ts';
import { dialectVariable } from './native/tenant-dialect.ts';
import type { Plan } from './plan.ts';
import { wholeDoublesVariable } from './whole-doubles.ts';

/** Whether the tenant stores the variable's global value. */
export const isStoredVariable = (name: string): boolean =>
  [databaseNameVariable, dialectVariable, localZoneVariable, wholeDoublesVariable].includes(name) ||
  isSessionDefault(name);

export function mayWrite(plan: Plan): boolean {
  switch (plan.kind) {
    case 'engine':
      return plan.class !== 'select' && plan.class !== 'show' && plan.class !== 'savepoint';
    case 'set':
      return plan.assignments.some(({ scope, name }) => scope === 'global' && isStoredVariable(name));
    case 'user':
      return plan.statement.kind !== 'show-grants';
    case 'admin':
      return !('verify' in plan.statement && plan.statement.verify);
    case 'procedure':
      // The others at most record request ids, which a read-only client needs to check an earlier write.
      return plan.name === 'define_family';
    default:
      return !harmlessKinds.has(plan.kind);
  }
}

const harmlessKinds: ReadonlySet<Plan['kind']> = new Set([
  'begin',
  'columnstore',
  'commit',
  'error',
  'kill',
  'lock',
  'lock-tables',
  'ok',
  'rollback',
  'rows',
  'tables',
  'unlock',
  'use',
  'view',
  'warnings',
]);

/** As in MySQL, writes other than row changes first commit the open transaction. SQLite's DDL does not. */
export const commitsFirst = (plan: Plan): boolean =>
  plan.kind !== 'engine' || (plan.class === 'ddl' && plan.transactional !== true);
