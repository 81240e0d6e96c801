import { expect, test } from 'vitest';
import { levelAdvice, partnerRefusal, serverRefusal } from '../../../../src/ops/site/defaults-core.ts';

const servers = (...versions) => versions.map((version, at) => ({ address: `s${at}:1`, version }));

test('every server must run the release of the level, and respond', () => {
  const all = ['s0:1', 's1:1'];
  expect(serverRefusal('0.6', servers('0.6.0', '0.10.1'), all)).toBeNull();
  expect(serverRefusal('0.6', servers('0.6.0', '0.5.0'), ['s0:1']).message).toContain(
    's1:1 runs release 0.5.0',
  );
  expect(serverRefusal('0.6', servers('0.6.0', '0.6.0'), ['s1:1']).message).toContain(
    's0:1 does not respond',
  );
});

test.each([
  [{ kind: 'listed', servers: servers('0.6.0', '0.7.0') }, undefined],
  [{ kind: 'no-address' }, undefined],
  [{ kind: 'listed', servers: servers('0.6.0', '0.5.0') }, 's1:1 of the paired site oslo runs release 0.5.0'],
  [{ kind: 'older' }, 'oslo runs an earlier release'],
  [{ kind: 'unreachable', why: 'timeout' }, 'oslo cannot be asked for its release: timeout'],
])('the paired site %j', (partner, why) => {
  expect(partnerRefusal('0.6', { site: 'oslo', ...partner })?.message).toEqual(
    why && expect.stringContaining(why),
  );
});

test.each([
  [null, null, null, undefined],
  ['0.6', '0.6', '0.6', undefined],
  ['0.6', null, null, 'raise-defaults --plan'],
  ['0.6', '0.4', '0.4', 'raise-defaults --plan'],
  [null, '0.6', null, "Set defaults: '0.6'"],
  ['0.5', '0.6', '0.5', "Set defaults: '0.6'"],
  ['0.6', '0.6', null, 'Restart'],
])('advice if %s is configured, the site has %s and %s is in effect', (configured, site, inEffect, step) => {
  expect(levelAdvice({ configured, site, inEffect })?.nextStep).toEqual(
    step && expect.stringContaining(step),
  );
});
