/** With automatic failover, how soon commits go on after the loss of either site, and what is certified. */
import { test } from 'vitest';
import { archiveAhead, lostPrimary, operatorAfterDegrade } from '../clusters/prompt-runs.ts';

// The other scripts run as the controls of their mutants, in `protected.test.ts`.
test("an operator's failover certifies the cold tenants that have kept their promise", () =>
  operatorAfterDegrade(true));

test('a failover that does not wait for the site lease certifies no degraded tenant', () =>
  operatorAfterDegrade(false, true));

test('a late claim abandons the archived log that the standby lacked', () => archiveAhead());

test('a cluster promotes its tenants before it uses the archive', () => lostPrimary([1, 3]));
