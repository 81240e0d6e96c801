/**
 * The changes that a named token may make under `http.restrictTokens`. None deletes a tenant or archived
 * history, or yields a credential that could. A new operation is refused until it is listed here.
 */
import type { OperationName } from '../api/operations.ts';

export const recoverableChanges: ReadonlySet<OperationName> = new Set<OperationName>([
  // Tenants and their data. A rewind undoes what a script has deleted.
  'tenant-create',
  'tenant-adopt',
  'tenant-sign-up',
  'tenant-undrop',
  'tenant-sql',
  'tenant-script',
  'tenant-migration-amend',
  'tenant-rewind',
  'tenant-limit-set',
  'tenant-checkpoint',
  'expire-cells',
  // Credentials that open nothing in the API, and revocations.
  'tenant-login',
  'tenant-token-create',
  'tenant-token-revoke',
  'tenant-token-revoke-copies',
  'token-revoke',
  'invitation-revoke',
  // Further copies, and their checks.
  'backup',
  'archive-start',
  'restore',
  'group-restore',
  'restore-test',
  'drill',
  'job-run',
  // Roles and leaders. A reinstated primary first saves the commits that it gives up.
  'switchover',
  'switchover-to-standby',
  'switchover-to-primary',
  'failover',
  'resume',
  'rollback',
  'site-role-change',
  'group-role-change',
  'reinstate',
  'tenant-transfer-leader',
  'cluster-stop-server',
  'cluster-start-server',
]);
