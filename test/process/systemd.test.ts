/** The shipped units, and what real processes send to a notification socket that the test creates. */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { isPresent } from '../support/requirement.ts';

const programs = ['systemd-analyze', 'systemd-notify', 'systemd-socket-activate'];

describe.runIf(isPresent('the systemd test', programs))('under systemd', () => {
  let directory = '';
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
    onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  });

  /** Node cannot receive Unix datagrams, so `cat` does. */
  async function notificationSocket() {
    const path = join(directory, 'notify');
    const listen = ['--datagram', '--inetd', '--listen', path];
    const receiver = spawn('systemd-socket-activate', [...listen, '/bin/sh', '-c', 'exec cat >&2']);
    onTestFinished(() => void receiver.kill());
    const socket = { environment: { NOTIFY_SOCKET: path, WATCHDOG_USEC: '2000000' }, received: '' };
    receiver.stderr.on('data', text => {
      socket.received += text;
    });
    await expect.poll(() => existsSync(path)).toBe(true);
    return socket;
  }

  test.each(['obstandby', 'obstandby-arbiter', 'obstandby-observer', 'obstandby-proxy'])(
    '%s.service is valid and hardened',
    name => {
      const analyze = (...words: string[]) =>
        spawnSync('systemd-analyze', [...words, `config/systemd/${name}.service`], { encoding: 'utf8' });
      // An unknown key is only a warning, and the machine's own units may have warnings too.
      const { status, stderr } = analyze('verify');
      expect(stderr).not.toContain(name);
      expect(status).toBe(0);
      expect(analyze('security', '--offline=true', '--threshold=20').status).toBe(0);
    },
  );

  test('a server is ready and feeds the watchdog while it waits for bootstrap or for a majority', async () => {
    const socket = await notificationSocket();
    const cluster = await LocalCluster.make('site', directory, { servers: 2 });
    const killAll = () => Promise.all(cluster.servers.map(server => server.kill()));
    onTestFinished(killAll);
    const [server] = cluster.servers;
    for (const [name, value] of Object.entries(socket.environment)) server.setEnvironment(name, value);

    await server.start();
    await expect.poll(() => socket.received).toMatch(/STATUS=Waiting to join.*READY=1(.*WATCHDOG=1){2}/s);
    await cluster.start();
    await expect
      .poll(() => socket.received)
      .toContain(`STATUS=Serving SQL on ${server.addresses.sqlAddress}`);

    await killAll();
    socket.received = '';
    await server.start();
    await expect.poll(() => socket.received).toMatch(/STATUS=Serving.*READY=1.*WATCHDOG=1/s);
  });

  test('an arbiter feeds the watchdog of the launcher that started it', async () => {
    const socket = await notificationSocket();
    writeFileSync(join(directory, 'secret'), 's'.repeat(48), { mode: 0o600 });
    const config = join(directory, 'arbiter.yaml');
    const clusters = [{ name: 'site', secretFile: 'secret' }];
    writeFileSync(
      config,
      JSON.stringify({ dataDirectory: 'data', clusters, listen: { port: 0 }, http: { port: 0 } }),
    );
    const node20 = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '20.0.0' })`;
    const command = [process.execPath, '--import', node20, 'bin/obstandby.js', 'arbiter', '--config', config];
    const launcher = spawn('/bin/sh', ['-c', 'WATCHDOG_PID=$$ exec "$@"', 'sh', ...command], {
      env: { ...process.env, ...socket.environment },
    });
    onTestFinished(() => void launcher.kill('SIGKILL'));
    await expect.poll(() => socket.received).toMatch(/READY=1.*WATCHDOG=1/s);
    expect(JSON.parse(readFileSync(join(directory, 'data/arbiter.json'), 'utf8')).pid).not.toBe(launcher.pid);
    launcher.kill('SIGTERM');
    await expect.poll(() => launcher.exitCode).toBe(0);
  });

  test('a server that cannot notify logs why, and serves', async () => {
    const server = new LocalSite('site', directory, {
      ...process.env,
      NOTIFY_SOCKET: join(directory, 'absent'),
    });
    onTestFinished(() => server.kill());
    await server.start();
    await expect
      .poll(() => readFileSync(join(server.directory, 'server.log'), 'utf8'))
      .toContain('cannot notify systemd');
    expect((await server.api.about()).state).toBe('SERVING');
  });
});
