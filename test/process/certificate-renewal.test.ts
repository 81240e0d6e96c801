/**
 * Running servers and a running arbiter whose certificates are renewed under the same file names, or expire.
 */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { createConnection } from 'mysql2/promise';
import { afterEach, expect, test } from 'vitest';
import { LocalArbiter } from '../../src/lab/local-arbiter.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { makeCertificate } from '../support/certificate.ts';
import {
  atEnd,
  createTenant,
  endAll,
  failureOf,
  infoOf,
  password,
  startSite,
  temporaryDirectory,
} from '../support/lone-site.ts';
import { until } from '../support/wait.ts';

afterEach(endAll);

test('every door shows the renewed certificate without a restart', async () => {
  const directory = temporaryDirectory();
  const tls = {
    tlsCertFile: join(directory, 'certificate.pem'),
    tlsKeyFile: join(directory, 'key.pem'),
  };
  const put = ({ certificate, key }: ReturnType<typeof makeCertificate>): void => {
    writeFileSync(tls.tlsCertFile, certificate);
    writeFileSync(tls.tlsKeyFile, key);
  };
  put(makeCertificate());
  const secretFile = join(directory, 'cluster.secret');
  writeFileSync(secretFile, 'a secret that is long enough for a cluster', { mode: 0o600 });
  const arbiter = new LocalArbiter('arbiter', directory, [{ name: 'rome', secretFile }], process.env, tls);
  atEnd(() => arbiter.kill());
  await arbiter.start();
  const site = await startSite({ settings: { sql: tls, peer: tls } });
  await createTenant(site, 'shop');

  const renewed = makeCertificate();
  put(renewed);
  const trusted = async (address: string): Promise<boolean> => {
    const port = Number(address.slice(address.lastIndexOf(':') + 1));
    const socket = connectTls({ host: '127.0.0.1', port, ca: renewed.certificate });
    try {
      await once(socket, 'secureConnect');
      return true;
    } catch {
      return false;
    } finally {
      socket.destroy();
    }
  };
  const mayLogIn = async (): Promise<boolean> => {
    const credentials = { user: 'root@shop', password };
    const ssl = { ca: renewed.certificate };
    try {
      const client = await createConnection({ host: '127.0.0.1', port: site.sqlPort, ...credentials, ssl });
      await client.end();
      return true;
    } catch {
      return false;
    }
  };
  await until(
    'new connections meet the renewed certificate',
    async () => [await trusted(site.addresses.peerAddress), await trusted(arbiter.address), await mayLogIn()],
    found => found.every(Boolean),
  );
});

test('a primary is not taken for dead when its certificate expires, nor when that of the standby does', async () => {
  const directory = temporaryDirectory();
  const [valid, expired] = [makeCertificate(), makeCertificate({ expired: true })];
  const authorities = join(directory, 'authorities.pem');
  writeFileSync(authorities, valid.certificate + expired.certificate);
  const filesOf = (name: string) => ({
    tlsCertFile: join(directory, `${name}.pem`),
    tlsKeyFile: join(directory, `${name}.key`),
    tlsCaFile: authorities,
  });
  const put = (name: string, { certificate, key }: typeof valid): void => {
    writeFileSync(filesOf(name).tlsCertFile, certificate);
    writeFileSync(filesOf(name).tlsKeyFile, key);
  };
  const start = (name: string): Promise<LocalSite> => {
    put(name, valid);
    return startSite({ name, settings: { peer: filesOf(name) } });
  };
  const [primary, standby] = await Promise.all([start('rome'), start('oslo')]);
  await createTenant(primary, 'shop');
  const source = `SERVICE=${primary.addresses.peerAddress} USER=root@shop PASSWORD=${password}`;
  await standby.api.call('standby-create', { name: 'shop', source });

  /** Resolves when the site shows it, and with it uses it towards others. */
  const renew = async (site: LocalSite, certificate: typeof valid): Promise<void> => {
    put(site.name, certificate);
    const port = Number(site.addresses.peerAddress.split(':')[1]);
    await until(
      `${site.name} uses its new certificate`,
      async () => {
        const socket = connectTls({ host: '127.0.0.1', port, rejectUnauthorized: false });
        socket.on('error', () => {});
        await once(socket, 'secureConnect');
        const shown = socket.getPeerX509Certificate()?.toString();
        socket.destroy();
        return shown;
      },
      shown => shown === certificate.certificate,
    );
  };
  const failover = (): Promise<unknown> => standby.api.call('failover', { name: 'shop' });
  await renew(primary, expired);
  expect(await failureOf(failover())).toMatchObject({
    code: 'OBS_ROLE_PRIMARY_UNCLEAR',
    message: expect.stringContaining('certificate has expired'),
  });
  await renew(primary, valid);
  await renew(standby, expired);
  expect(await failureOf(failover())).toMatchObject({
    code: 'OBS_ROLE_PRIMARY_UNCLEAR',
    message: expect.stringContaining('the certificate of this server, which expired at'),
  });
  // One that is dead needs no force.
  await primary.kill();
  await standby.api.call('failover', { name: 'shop', overrides: ['primary'] });
  expect(await infoOf(standby, 'shop')).toMatchObject({ role: 'PRIMARY' });
});
