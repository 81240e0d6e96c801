import * as fc from 'fast-check';
import { afterEach, expect, test, vi } from 'vitest';
import { sourceText } from '../../../../src/cli/options/source-text.ts';
import { parseRestoreSource } from '../../../../src/standby/restore-source.ts';

afterEach(() => {
  vi.unstubAllEnvs();
});

test('the server reads the user, the password and the location that were given, whatever is in them', async () => {
  const given = fc.record({
    user: fc.string({ minLength: 1 }),
    // An environment variable ends at a NUL.
    password: fc.string().filter(text => !text.includes('\0')),
    location: fc.option(fc.stringMatching(/^file:\/\/\/[!-~]+$/), { nil: undefined }),
  });
  await fc.assert(
    fc.property(given, ({ user, password, location }) => {
      vi.stubEnv('OBSTANDBY_PASSWORD', password);
      const options = { from: '10.0.0.1:2882;db:2882', user: `${user}@orders`, delay: '10m' };
      const text = sourceText(location === undefined ? options : { ...options, location });
      expect(parseRestoreSource(text)).toMatchObject({
        service: { user, tenant: 'orders', password },
        location: location ?? null,
        delayMs: 600_000,
      });
    }),
  );
});

test('an archive that is given as a server is refused without its keys', () => {
  const from = 's3://bucket/orders?access_id=test-key&access_key=test-secret&region=r';
  expect(() => sourceText({ from })).toThrow(/--location s3:\/\/bucket\/orders\?region=r$/);
});

test('a source without any password is refused, one with an empty password is not', () => {
  const options = { from: '10.0.0.1:2882', user: 'root@orders' };
  vi.stubEnv('OBSTANDBY_PASSWORD', undefined);
  expect(() => sourceText(options)).toThrow(expect.objectContaining({ code: 'OBS_CLI_NO_PASSWORD' }));
  expect(sourceText({ location: 'file:///archive' })).toBe('LOCATION=file:///archive');
  vi.stubEnv('OBSTANDBY_PASSWORD', '');
  expect(parseRestoreSource(sourceText(options))?.service?.password).toBe('');
});
