/** `--wait`, when no server responds. */
import { expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { CliCommand } from '../../../src/cli/cli-command.ts';
import { withTarget } from '../../../src/cli/command.ts';
import { connectTarget } from '../../../src/cli/options/target.ts';

vi.mock(import('../../../src/cli/options/target.ts'), async original => ({
  ...(await original()),
  connectTarget: vi.fn(),
}));

test.for(['OBS_CLI_NOT_RUNNING', 'OBS_API_UNREACHABLE', 'OBS_SERVER_STARTING'] as const)(
  'the hint of %s does not advise the wait that has just ended',
  async code => {
    vi.mocked(connectTarget).mockReturnValue({ about: () => Promise.reject(new ObError(code)) });
    using printed = vi.spyOn(console, 'error').mockImplementation(() => {});
    const command = withTarget(new CliCommand('status'));
    command.option('--wait <time>');
    command.runOnServer(() => expect.unreachable());
    await command.parseAsync(['--wait', '1ms'], { from: 'user' });
    process.exitCode = 0;
    expect(printed.mock.lastCall?.[0]).toMatch(new RegExp(`^${code}[^]*within 1ms`));
    expect(printed.mock.lastCall?.[0]).not.toContain('--wait');
  },
);
