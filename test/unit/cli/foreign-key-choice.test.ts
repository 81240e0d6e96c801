import { beforeEach, expect, test, vi } from 'vitest';
import { ForeignKeyChoice } from '../../../src/cli/options/foreign-keys.ts';
import { ask } from '../../../src/cli/question.ts';

vi.mock('../../../src/cli/question.ts');
beforeEach(() => void vi.mocked(ask).mockReset());

test('the operator is asked once, at the first file that needs it, for all later files', async () => {
  vi.mocked(ask).mockResolvedValue('OFF');
  const choice = new ForeignKeyChoice(undefined);
  expect(await choice.forFile('plain.db', false)).toBeUndefined();
  const later = [choice.forFile('a.db', true), choice.forFile('b.db', true), choice.forFile('c.db', false)];
  expect(await Promise.all(later)).toEqual(['off', 'off', 'off']);
  expect(vi.mocked(ask).mock.calls).toEqual([
    [[expect.stringContaining('a.db'), expect.stringContaining('on or off')]],
  ]);
});

test.each(['', 'yes'])('the answer %j is no choice', async answer => {
  vi.mocked(ask).mockResolvedValue(answer);
  expect(await new ForeignKeyChoice(undefined).forFile('a.db', true)).toBeUndefined();
});

test('the option makes the question needless', async () => {
  expect(await new ForeignKeyChoice('on').forFile('a.db', true)).toBe('on');
  expect(ask).not.toHaveBeenCalled();
});
