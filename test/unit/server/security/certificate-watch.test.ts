/** Certificates that are renewed while connections are made with them. */
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { afterEach, expect, test, vi } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { wallMicros } from '../../../../src/base/scalars.ts';
import { type Clock, nodeClock } from '../../../../src/platform/clock.ts';
import { type Logger, silentLogger } from '../../../../src/platform/logger.ts';
import { extraAuthorities, trustOnly } from '../../../../src/server/security/authorities.ts';
import { watchCertificates } from '../../../../src/server/security/certificate-watch.ts';
import {
  type ListenerCertificate,
  readListenerCertificate,
} from '../../../../src/server/security/certificates.ts';
import { serverWarnings } from '../../../../src/server/server-limits.ts';
import { makeCertificate } from '../../../support/certificate.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { afterwards, introduce, say, startNode, stopNodes } from '../../../support/nodes.ts';
import { until } from '../../../support/wait.ts';

afterEach(stopNodes);

const dayMs = 86_400_000;
type Pair = ReturnType<typeof makeCertificate>;

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-renewed-'));
  afterwards(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Each pair is its own authority. */
function put(directory: string, { certificate, key }: Pair): void {
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, 'tls.crt'), certificate);
  writeFileSync(join(directory, 'tls.key'), key);
  writeFileSync(join(directory, 'ca.crt'), certificate);
}

const read = (directory: string): ListenerCertificate =>
  must(
    readListenerCertificate('cluster', {
      tlsCertFile: join(directory, 'tls.crt'),
      tlsKeyFile: join(directory, 'tls.key'),
      tlsCaFile: join(directory, 'ca.crt'),
    }),
    'a door with TLS',
  );

/** The lines it writes, by level. */
function watched(door: ListenerCertificate, clock: Clock): string[] {
  const lines: string[] = [];
  const logger: Logger = {
    ...silentLogger,
    info: (_, message) => lines.push(`info: ${message}`),
    warn: (_, message) => lines.push(`warn: ${message}`),
  };
  afterwards(watchCertificates([door], logger, clock, null));
  return lines;
}

const used = 'info: new connections use the renewed certificates';

test('both ends of new connections use renewed certificates, and open connections stay', async () => {
  const [old, renewed] = [makeCertificate(), makeCertificate()];
  const directory = temporaryDirectory();
  put(directory, old);
  const tls = read(directory);
  const [a, b] = [await startNode('a', { tls }), await startNode('b', { tls })];
  await introduce(a, b);
  const lines = watched(tls, nodeClock);
  put(directory, renewed);
  await until(() => lines.includes(used));
  say(a, b, 'still here');
  await until(() => b.received.length === 1);
  // It knows nothing of the old one, and all three connect with each other, whoever dials.
  const other = temporaryDirectory();
  put(other, renewed);
  const c = await startNode('c', { tls: read(other) });
  await introduce(a, b, c);
});

test.each([
  [
    'links that are recreated, as certbot does',
    (directory: string, to: string) => {
      for (const name of ['tls.crt', 'tls.key', 'ca.crt']) {
        unlinkSync(join(directory, name));
        symlinkSync(join(to, name), join(directory, name));
      }
    },
  ],
  [
    'a directory behind the links that is replaced, as Kubernetes does',
    (directory: string, to: string) => {
      symlinkSync(to, join(directory, '..next'));
      renameSync(join(directory, '..next'), join(directory, '..data'));
    },
  ],
])('finds %s', async (_, renew) => {
  const [old, renewed] = [makeCertificate(), makeCertificate()];
  const directory = temporaryDirectory();
  put(join(directory, 'old'), old);
  put(join(directory, 'new'), renewed);
  symlinkSync('old', join(directory, '..data'));
  for (const name of ['tls.crt', 'tls.key', 'ca.crt'])
    symlinkSync(join('..data', name), join(directory, name));
  const tls = read(directory);
  const lines = watched(tls, nodeClock);
  renew(directory, 'new');
  await until(() => lines.includes(used));
  expect(tls.client.own).toEqual(renewed);
  // The first look is over, and the next regular one is far away: now a change must be noticed.
  renew(directory, 'old');
  await until(() => lines.filter(line => line === used).length === 2);
  expect(tls.client.own).toEqual(old);
});

test('status warns while the files would keep the server from starting', () => {
  const [directory, clock] = [temporaryDirectory(), new ManualClock()];
  const pair = makeCertificate();
  put(directory, pair);
  const tls = read(directory);
  watched(tls, clock);
  const frontEnd = { connectionCount: 0, connectionsOfTenant: new Map(), limits: { connectionsMax: 10 } };
  const warningsWith = (key: string) => {
    put(directory, { ...pair, key });
    clock.advance(60_000);
    return serverWarnings({ address: 'a1', tenants: 0, tokens: [], certificates: [tls], frontEnd }, 0);
  };
  expect(warningsWith('half a key')).toMatchObject([
    { problem: expect.stringContaining('would not start'), isUrgent: true },
  ]);
  expect(warningsWith(pair.key)).toEqual([]);
});

test('files that do not fit together change nothing until they do, and are told once a day', () => {
  const [old, renewed] = [makeCertificate(), makeCertificate()];
  const directory = temporaryDirectory();
  put(directory, old);
  const tls = read(directory);
  const clock = new ManualClock();
  const lines = watched(tls, clock);
  writeFileSync(join(directory, 'tls.crt'), renewed.certificate);
  clock.advance(dayMs / 2);
  expect(lines).toEqual([
    expect.stringMatching(/^warn: .*cluster certificate files were not loaded: .*not a PEM certificate and/),
  ]);
  writeFileSync(join(directory, 'tls.key'), renewed.key);
  writeFileSync(join(directory, 'ca.crt'), '');
  clock.advance(dayMs / 4);
  expect(lines.splice(0)).toHaveLength(2);
  expect(tls.server).toMatchObject({ ...old, authorities: old.certificate });
  put(directory, renewed);
  clock.advance(dayMs / 4);
  expect(lines).toEqual([used]);
  expect(tls.server).toMatchObject({ ...renewed, authorities: renewed.certificate });
});

test('a certificate that expires soon is told once a day', () => {
  const directory = temporaryDirectory();
  put(directory, makeCertificate());
  const tls = read(directory);
  const clock = new ManualClock();
  const ends = tls.validities[0].to.getTime();
  const lines = watched(tls, {
    now: () => clock.now(),
    after: (delayMs, run) => clock.after(delayMs, run),
    // It is valid for two days, and an hour of them is left.
    wall: () => wallMicros((ends - 3_600_000) * 1_000),
  });
  clock.advance(2.5 * dayMs);
  expect(lines).toHaveLength(3);
  expect(lines[0]).toMatch(/^warn: the cluster certificate is valid only until 20/);
});

test('SIGHUP reloads the files at once', () => {
  const [old, renewed] = [makeCertificate(), makeCertificate()];
  const directory = temporaryDirectory();
  put(directory, old);
  const tls = read(directory);
  watched(tls, new ManualClock());
  put(directory, renewed);
  process.emit('SIGHUP');
  expect(tls.server).toMatchObject(renewed);
});

test.each([
  ['a CA file', false],
  ['NODE_EXTRA_CA_CERTS', true],
])('the default CA certificates follow %s, unless it is invalid', (_, isExtra) => {
  const before = getCACertificates();
  afterwards(() => setDefaultCACertificates(before));
  const [old, first, second] = [makeCertificate(), makeCertificate(), makeCertificate()];
  const path = join(temporaryDirectory(), 'ca.pem');
  writeFileSync(path, old.certificate);
  vi.stubEnv('NODE_EXTRA_CA_CERTS', path);
  afterwards(() => void vi.unstubAllEnvs());
  const authorities = isExtra ? extraAuthorities() : trustOnly(path);
  afterwards(watchCertificates([], silentLogger, new ManualClock(), authorities));
  const trustedAfter = (text: string): boolean[] => {
    writeFileSync(path, text);
    process.emit('SIGHUP');
    return [old, first, second].map(({ certificate }) => getCACertificates().includes(certificate));
  };
  expect(trustedAfter(first.certificate)).toEqual([false, true, false]);
  expect(trustedAfter('half written')).toEqual([false, true, false]);
  expect(trustedAfter(second.certificate)).toEqual([false, false, true]);
  expect(getCACertificates().length > 1).toBe(isExtra);
});

test.each(['OBSTANDBY_CA_FILE', 'SSL_CERT_FILE', 'AWS_CA_BUNDLE'])(
  '%s adds a CA from the start',
  variable => {
    const before = getCACertificates();
    afterwards(() => setDefaultCACertificates(before));
    const { certificate } = makeCertificate();
    const path = join(temporaryDirectory(), 'ca.pem');
    writeFileSync(path, certificate);
    vi.stubEnv(variable, path);
    afterwards(() => void vi.unstubAllEnvs());
    extraAuthorities();
    expect(getCACertificates()).toContain(certificate);
    expect(getCACertificates().length).toBeGreaterThan(1);
  },
);
