/** The shipped units, and what real processes send to a notification socket that the test creates. */
import { spawn, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { installService } from '../../src/cli/systemd-service.ts';
import { freePort, reservePort } from '../../src/lab/free-port.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { program } from '../../src/lab/local-process.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { readConfig } from '../../src/server/config/server-config.ts';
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

  /** A machine whose administration commands only record their arguments. `obstandby` is the real program. */
  function machineWithStandIns() {
    const bin = join(directory, 'bin');
    for (const path of [bin, join(directory, 'run/systemd/system')]) mkdirSync(path, { recursive: true });
    const standIns = {
      id: 'exit 1',
      useradd: '',
      install: 'mkdir -p "$5"',
      setpriv: 'shift 3; exec "$@"',
      systemctl: 'test "$1" != is-active',
    };
    for (const [name, rest] of Object.entries(standIns))
      writeFileSync(join(bin, name), `#!/bin/sh\necho ${name} "$@" >>${directory}/commands\n${rest}`, {
        mode: 0o700,
      });
    symlinkSync(program, join(bin, 'obstandby'));
    const searchPath = `${bin}:${dirname(process.execPath)}:/usr/bin:/bin`;
    return { root: directory, searchPath, isAdministrator: true };
  }

  /** `--port` also takes the five ports after it. */
  async function freePorts(): Promise<number> {
    const first = await freePort();
    const reserved = await Promise.all([1, 2, 3, 4, 5].map(offset => reservePort(first + offset)));
    return reserved.every(Boolean) ? first : freePorts();
  }

  const silent = { note: () => {}, result: () => {} };
  const read = (path: string) => readFileSync(join(directory, path), 'utf8');

  test('init --systemd installs a valid unit with its configuration, credentials and archive', () => {
    const machine = machineWithStandIns();
    const options = { name: 'rome', archive: join(directory, '100% "safe"'), systemd: true };
    const init = (changes = {}, on = machine) =>
      installService(silent, { program: 'server', command: 'init', options: { ...options, ...changes } }, on);
    expect(() => init({}, { ...machine, isAdministrator: false })).toThrow('requires root');
    expect(() => init({ data: '/data' })).toThrow('--data');
    expect(() => init({ keep: 'long' })).toThrow('--keep must be a duration');
    expect(existsSync(join(directory, 'etc'))).toBe(false);

    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'hunter"2');
    const network = {
      https_proxy: 'http://127.0.0.1:3128',
      NO_PROXY: 'internal',
      OBSTANDBY_CA_FILE: '/etc/ca.pem',
    };
    for (const [name, value] of Object.entries(network)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    init();
    init({ name: 'other' });
    const config = join(directory, 'var/lib/obstandby/obstandby.yaml');
    expect(readConfig(config)).toMatchObject({ clusterName: 'rome', jobs: { retentionMs: 14 * 86_400_000 } });
    const dropIn = read('etc/systemd/system/obstandby.service.d/installed.conf');
    expect(dropIn).toContain(`server --config ${config}\nReadWritePaths="-${directory}/100%% \\"safe\\""\n`);
    expect(read('etc/obstandby/environment')).toContain('AWS_SECRET_ACCESS_KEY="hunter\\"2"\n');
    for (const [name, value] of Object.entries(network))
      expect(read('etc/obstandby/environment')).toContain(`${name}="${value}"\n`);
    expect(statSync(join(directory, 'etc/obstandby/environment')).mode & 0o777).toBe(0o600);
    expect(read('commands')).toMatch(/daemon-reload\nsystemctl enable --now obstandby\n$/);
    const unit = join(directory, 'etc/systemd/system/obstandby.service');
    const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' });
    expect([status, stderr]).toEqual([0, expect.not.stringContaining('obstandby')]);

    rmSync(`${unit}.d`, { recursive: true });
    expect(init).toThrow('installed by hand');
  });

  test('init --systemd warns of an archive that the unit hides, and of a session token', () => {
    vi.stubEnv('AWS_SESSION_TOKEN', 'temporary');
    onTestFinished(() => void vi.unstubAllEnvs());
    const archive = mkdtempSync('/tmp/obstandby-test-');
    onTestFinished(() => rmSync(archive, { recursive: true }));
    const output = { ...silent, note: vi.fn() };
    const options = { name: 'rome', archive, systemd: true };
    installService(output, { program: 'server', command: 'init', options }, machineWithStandIns());
    expect(output.note.mock.calls.flat()).toEqual([
      expect.stringContaining('AWS_SESSION_TOKEN'),
      expect.stringMatching(
        /^The unit hides \/tmp.* PrivateTmp=no .* archive\.location in .*obstandby\.yaml/,
      ),
    ]);
  });

  test('join --systemd returns when the machine has joined', {
    timeout: 600_000,
  }, async () => {
    const machine = machineWithStandIns();
    const site = new LocalSite('rome', directory);
    onTestFinished(() => site.kill());
    await site.start();
    for (const [kind, own, file] of [
      ['proxy', 'proxy', 'obstandby-proxy/proxy.yaml'],
      ['observer', 'observer', 'obstandby-observer/data/invitation.accepted'],
      ['site', 'server', 'obstandby/data/invitation.accepted'],
    ]) {
      const { invitation } = await site.api.call('invitation-create', { kind, invitee: kind });
      const options = { port: await freePorts(), wait: '2m' };
      installService(silent, { program: own, command: 'join', options, invitation }, machine);
      expect(existsSync(join(directory, 'var/lib', file)), file).toBe(true);
      expect(read('commands')).toMatch(new RegExp(`enable --now ${file.split('/')[0]}\n$`));
      expect(read('commands')).not.toContain(invitation);
    }
  });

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

  test('an arbiter feeds its watchdog', async () => {
    const socket = await notificationSocket();
    writeFileSync(join(directory, 'secret'), 's'.repeat(48), { mode: 0o600 });
    const config = join(directory, 'arbiter.yaml');
    const clusters = [{ name: 'site', secretFile: 'secret' }];
    writeFileSync(
      config,
      JSON.stringify({ dataDirectory: 'data', clusters, listen: { port: 0 }, http: { port: 0 } }),
    );
    const command = [process.execPath, 'bin/obstandby.js', 'arbiter', '--config', config];
    const arbiter = spawn('/bin/sh', ['-c', 'WATCHDOG_PID=$$ exec "$@"', 'sh', ...command], {
      env: { ...process.env, ...socket.environment },
    });
    onTestFinished(() => void arbiter.kill('SIGKILL'));
    await expect.poll(() => socket.received).toMatch(/READY=1.*WATCHDOG=1/s);
    arbiter.kill('SIGTERM');
    await expect.poll(() => arbiter.exitCode).toBe(0);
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
