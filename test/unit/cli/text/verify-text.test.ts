import { expect, test } from 'vitest';
import type { CopyResult, Verification } from '../../../../src/api/verify-types.ts';
import { lsn } from '../../../../src/base/scalars.ts';
import { verificationSteps, verificationText } from '../../../../src/cli/text/verify-text.ts';
import { linesText } from '../../../../src/cli/text/printable.ts';

const at = (site: string, role: 'PRIMARY' | 'STANDBY') =>
  ({
    site,
    siteName: site,
    tenant: 'shop',
    role,
    node: 'n1',
    server: `${site}:2883`,
    isLeader: true,
  }) as const;
const minority = { state: 'different', cause: 'minority', differentPages: 3, pages: [7, 9] } as const;

function textOf(...copies: CopyResult[]): string {
  const result: Verification = { tenant: 'shop', site: 'a', lsn: lsn(5), pages: 10, pageBytes: 4096, copies };
  return linesText(verificationText(result, verificationSteps(result, null)));
}

test('a standby in the minority is re-created', () => {
  const text = textOf({ ...at('a', 'PRIMARY'), state: 'equal' }, { ...at('b', 'STANDBY'), ...minority });
  expect(text).toContain('DIFFERENT (in the minority): pages 7, 9 and 1 more');
  expect(text).toContain('1 of 2 copies are equal');
  expect(text).toContain('Re-create the standby at b');
});

test('a primary in the minority is switched over before it is dropped', () => {
  const text = textOf({ ...at('a', 'PRIMARY'), ...minority }, { ...at('b', 'STANDBY'), state: 'equal' });
  expect(text).toMatch(/obstandby switchover.*obstandby tenant drop/);
});

test('a tie suggests no command that destroys a copy', () => {
  const tie = { ...minority, cause: 'tie' } as const;
  const text = textOf({ ...at('a', 'PRIMARY'), ...tie }, { ...at('b', 'STANDBY'), ...tie });
  expect(text).toContain('No majority');
  expect(text).not.toContain('drop');
});
