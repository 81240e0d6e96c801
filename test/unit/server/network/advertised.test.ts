/** The names that a server with certificates gives to proxies. */
import { expect, test } from 'vitest';
import { advertisedAddresses } from '../../../../src/server/network/advertised.ts';
import { makeCertificate } from '../../../support/certificate.ts';

const bound = { sqlAddress: '10.0.0.1:2881', peerAddress: '10.0.0.1:2882', httpAddress: '10.0.0.1:2886' };

test.each([
  ['db1.test:2886', 'db1.test', { httpAddress: 'db1.test:2886', sqlAddress: 'db1.test:2881' }],
  ['db1.test:443', 'db1.test', { httpAddress: 'db1.test:443' }],
  ['localhost:2886', 'localhost', {}],
  ['db1.test:2886', null, {}],
  [null, 'db1.test', {}],
])('http.advertise %s with a certificate for %s', (advertise, host, changed) => {
  const certificate = host && { server: makeCertificate({ host }) };
  const config = { sql: { host: '10.0.0.1' }, http: { host: '10.0.0.1', port: 2886, advertise } };
  expect(advertisedAddresses(config, { sql: certificate, http: certificate }, bound)).toEqual({
    ...bound,
    ...changed,
  });
});
