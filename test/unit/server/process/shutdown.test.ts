import { expect, onTestFinished, test, vi } from 'vitest';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { Shutdown } from '../../../../src/server/process/shutdown.ts';

test('a second signal hurries the handover, which precedes the closing, and a third ends the process', async () => {
  const listeners = new Map();
  vi.spyOn(process, 'on').mockImplementation((signal, listener) => listeners.set(signal, listener));
  const kill = vi.spyOn(process, 'kill').mockReturnValue(true);
  const shutdown = new Shutdown({ ...silentLogger, lastWords() {} });
  shutdown.watchSignals();
  vi.mocked(process.on).mockRestore();
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    kill.mockRestore();
  });
  const terminate = () => listeners.get('SIGTERM')('SIGTERM');
  const handedOver = Promise.withResolvers();
  const close = vi.fn();
  let isHurried;
  shutdown.add('tenants', close);
  shutdown.handOver = given => {
    isHurried = given;
    return handedOver.promise;
  };

  terminate();
  expect(isHurried()).toBe(false);
  terminate();
  expect([isHurried(), kill.mock.calls, close.mock.calls]).toEqual([true, [], []]);
  terminate();
  expect(kill).toHaveBeenCalledWith(process.pid, 'SIGTERM');
  handedOver.resolve();
  expect(await shutdown.ended).toBe(0);
  expect(close).toHaveBeenCalledOnce();
});
