import { expect, onTestFinished, test, vi } from 'vitest';
import { CpuMeter, taskUsage } from '../../../src/platform/process-usage.ts';

const stat = (user: number, system: number, endedUser = 0, endedSystem = 0): string =>
  `7 (node (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 ${user} ${system} ${endedUser} ${endedSystem} 20 0 11 0`;

test("a child's processor time counts while it runs, while it ends, and afterwards", () => {
  const own = vi.spyOn(process, 'cpuUsage').mockReturnValue({ user: 10e6, system: 1e6 });
  onTestFinished(() => own.mockRestore());
  const files = { '/proc/self/stat': stat(1_000, 100), '/proc/7/stat': stat(300, 200) };
  const meter = new CpuMeter(
    () => [7],
    path => files[path] ?? '',
  );
  expect(meter.seconds).toEqual({ user: 13, system: 3 });
  files['/proc/7/stat'] = '';
  expect(meter.seconds).toEqual({ user: 13, system: 3 });
  files['/proc/self/stat'] = stat(1_000, 100, 400, 200);
  expect(meter.seconds).toEqual({ user: 14, system: 3 });
});

test.each([
  ['0::/system.slice/obstandby.service\n', '/sys/fs/cgroup'],
  ['5:pids:/system.slice/obstandby.service\n0::/\n', '/sys/fs/cgroup/pids'],
])('the tightest limit on tasks counts: %j', (membership, mount) => {
  const files = {
    '/proc/self/cgroup': membership,
    [`${mount}/system.slice/obstandby.service/pids.max`]: 'max\n',
  };
  const read = (path: string): string => files[path] ?? '';
  expect(taskUsage(read)).toBeNull();
  files[`${mount}/system.slice/obstandby.service/pids.max`] = '500\n';
  files[`${mount}/system.slice/obstandby.service/pids.current`] = '40\n';
  expect(taskUsage(read)).toEqual({ used: 40, limit: 500 });
  files[`${mount}/system.slice/pids.max`] = '1000\n';
  files[`${mount}/system.slice/pids.current`] = '900\n';
  expect(taskUsage(read)).toEqual({ used: 900, limit: 1_000 });
});
