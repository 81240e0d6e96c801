import { expect, test } from 'vitest';
import { chainValidities } from '../../../../src/server/security/certificate-chain.ts';
import { makeCertificate } from '../../../support/certificate.ts';

function chain(expired?: string) {
  const root = makeCertificate({ expired: expired === 'root' });
  const middle = makeCertificate({ expired: expired === 'middle', issuer: root });
  const own = makeCertificate({ issuer: middle });
  return [own.certificate + middle.certificate, root.certificate];
}
const [sound, soundRoot] = chain();
const stranger = makeCertificate({ expired: true }).certificate;

test.each([
  ['a sound chain', [sound, soundRoot], [false, false, false]],
  ['an expired intermediate', chain('middle').slice(0, 1), [false, true]],
  ['an expired root', chain('root'), [false, false, true]],
  ['an old CA beside the one in use', [sound, stranger + soundRoot], [false, false, false]],
  ['a CA file with only an expired CA of the other end', [sound, stranger], [false, false, true]],
])('which certificates have expired: %s', (_, [certificate, authorities], expired) => {
  const validities = chainValidities(certificate, authorities);
  expect(validities.map(({ to }) => to.getTime() < Date.now())).toEqual(expired);
  expect(validities.map(({ authority }) => authority !== undefined)).toEqual(expired.map((_, at) => at > 0));
});
