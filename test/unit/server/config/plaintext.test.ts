/** The client ports of a proxy, the image, the Compose file and the manifests. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { checkPlaintext, clientPorts, plaintextPorts } from '../../../../src/server/config/plaintext.ts';
import { readConfig } from '../../../../src/server/config/server-config.ts';
import { readProxyConfig } from '../../../../src/server/proxy/config.ts';
import { image } from '../../../support/containers.ts';

const read = (path: string) => readFileSync(new URL(`../../../../deploy/${path}`, import.meta.url), 'utf8');

const portsWith = (variables: object) =>
  clientPorts(readConfig(null, { variables: { ...image.environment, ...variables } }));

test('the image opens no port without TLS', () => {
  expect(plaintextPorts(portsWith({}))).toEqual([]);
});

test('the manifests open the SQL and HTTP ports with TLS', () => {
  const objects = parseAllDocuments(read('kubernetes/cluster.yaml')).map(document => document.toJS());
  const [{ env }] = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec.containers;
  const own = env.filter(({ name }) => /_(SQL|HTTP)_/.test(name)).map(({ name, value }) => [name, value]);
  const ports = portsWith(Object.fromEntries(own));
  expect(ports).toMatchObject({ sql: { host: '0.0.0.0' }, http: { host: '0.0.0.0' } });
  expect(plaintextPorts(ports)).toEqual([]);
});

test('the Compose file allows its plain ports, and publishes them only on loopback', () => {
  const { services } = parse(read('compose.yaml'), { merge: true });
  for (const site of ['site-a', 'site-b'])
    expect(() => checkPlaintext(portsWith(services[site].environment))).not.toThrow();
  const published = Object.values(services).flatMap(({ ports = [] }) => ports);
  expect(new Set(published.map(port => port.split(':')[0]))).toEqual(new Set(['127.0.0.1']));
});

test.each([
  [{}, true, []],
  [{ ALLOW_PLAINTEXT: 'true' }, false, []],
  [{ TLS_REQUIRED: 'false' }, true, ['is retired']],
  [{ TLS_REQUIRED: 'false', ALLOW_PLAINTEXT: 'true' }, false, ['is retired']],
  [{ TLS_REQUIRED: 'true', ALLOW_PLAINTEXT: 'true' }, true, ['still overrides']],
])('a proxy with a certificate and %j refuses plain text: %s', (keys, refuses, advice) => {
  const sql = Object.entries({ TLS_CERT_FILE: 'c', TLS_KEY_FILE: 'k', ...keys });
  const variables = {
    ...Object.fromEntries(sql.map(([name, value]) => [`OBSTANDBY_PROXY_SQL_${name}`, value])),
    OBSTANDBY_PROXY_SITES: JSON.stringify([{ id: 'a', urls: ['http://a'], token: 't', key: '0'.repeat(64) }]),
  };
  const told = [];
  const config = readProxyConfig(null, { variables, onRetired: text => told.push(text) });
  expect(config.refusesPlaintext).toBe(refuses);
  expect(told).toEqual(advice.map(text => expect.stringContaining(text)));
});
