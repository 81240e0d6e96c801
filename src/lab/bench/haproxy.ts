/** The baseline of the proxy benchmark: HAProxy in TCP mode, on loopback, in front of one server. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { delimiter, join } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { freePort } from '../free-port.ts';
import { endProcess } from '../local-process.ts';
import { holdsWithin } from '../wait.ts';

const startMs = 20_000;

export interface Haproxy extends AsyncDisposable {
  readonly sqlPort: number;
}

/** Returns null if HAProxy is not installed. Throws OBS_BENCH_TOOL_FAILED if it does not start. */
export async function startHaproxy(directory: string, serverPort: number): Promise<Haproxy | null> {
  const port = await freePort();
  const file = join(directory, 'haproxy.cfg');
  writeFileSync(
    file,
    `global
  maxconn 100
listen mysql
  mode tcp
  bind 127.0.0.1:${port}
  timeout connect 10s
  timeout client 1m
  timeout server 1m
  server leader 127.0.0.1:${serverPort}
`,
  );
  // Debian installs it in /usr/sbin, which is not in an ordinary user's PATH.
  const env = { PATH: [process.env['PATH'] ?? '/usr/bin', '/usr/sbin'].join(delimiter) };
  const child = spawn('haproxy', ['-db', '-f', file], { env, stdio: ['ignore', 'ignore', 'inherit'] });
  try {
    await once(child, 'spawn');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  const hasSettled = await holdsWithin(startMs, () => child.exitCode !== null || isListening(port));
  if (hasSettled && child.exitCode === null)
    return { sqlPort: port, [Symbol.asyncDispose]: () => endProcess(child) };
  await endProcess(child);
  throw new ObError('OBS_BENCH_TOOL_FAILED', { tool: 'haproxy', what: 'it did not start to listen' });
}

function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
