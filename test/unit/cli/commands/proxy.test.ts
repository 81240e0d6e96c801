import { expect, test } from 'vitest';
import { localSettings } from '../../../../src/cli/commands/proxy.ts';

test("--libsql opens a port beside the proxy's SQL port, on loopback whatever --host says", () => {
  const libsqlOf = (port, libsql) => localSettings({ note() {} }, { host: '10.0.0.1', port, libsql }).libsql;
  expect(libsqlOf(2883, undefined)).toBeUndefined();
  expect(libsqlOf(2883, true)).toEqual({ port: 2891 });
  expect(libsqlOf(0, true)).toEqual({ port: 0 });
  expect(() => libsqlOf(65_530, true)).toThrow('--port');
});
