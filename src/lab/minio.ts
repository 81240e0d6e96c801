/** A MinIO server on loopback, for benchmarks and tests. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { ObError } from '../base/errors.ts';
import { fetchSafely } from '../client/http-request.ts';
import { freePort } from './free-port.ts';
import { endProcess } from './local-process.ts';
import { holdsWithin } from './wait.ts';

export interface Minio extends AsyncDisposable {
  readonly endpoint: string;
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Returns a location that includes the access keys. The bucket is created on first use. */
  location(bucketAndPrefix: string): string;
  stop(): Promise<void>;
}

const startMs = 60_000;

export async function startMinio(directory: string): Promise<Minio> {
  const address = `127.0.0.1:${await freePort()}`;
  const endpoint = `http://${address}`;
  // The servers that this process starts must not ask the machine's HTTP proxy for this address.
  process.env['no_proxy'] = `${process.env['no_proxy'] || process.env['NO_PROXY'] || ''},${address}`;
  const credentials = { accessKeyId: 'local', secretAccessKey: crypto.randomUUID() };
  const { accessKeyId, secretAccessKey } = credentials;
  const parameters = ['--config-dir', join(directory, 'minio-config'), 'server', '--address', address];
  const child = spawn('minio', [...parameters, join(directory, 'minio')], {
    stdio: 'ignore',
    env: {
      PATH: process.env['PATH'],
      HOME: directory,
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      MINIO_CALLHOME_ENABLE: 'off',
      MINIO_ROOT_USER: accessKeyId,
      MINIO_ROOT_PASSWORD: secretAccessKey,
    },
  });
  const stop = (): Promise<void> => endProcess(child);
  const isHealthy = async (): Promise<boolean> =>
    (await fetchSafely(`${endpoint}/minio/health/cluster`).catch(() => null))?.ok === true;
  await once(child, 'spawn');
  const hasSettled = await holdsWithin(startMs, () => child.exitCode !== null || isHealthy(), 100);
  if (!hasSettled || child.exitCode !== null) {
    await stop();
    throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: endpoint, why: 'minio did not start' });
  }
  const query = `endpoint=${endpoint}&access_id=${accessKeyId}&access_key=${secretAccessKey}&create=true`;
  return {
    endpoint,
    credentials,
    location: path => `s3://${path}?${query}`,
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
