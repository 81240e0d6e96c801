/** Machines on one private network, each with its own disk, processes and cgroups. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { waitFor } from '../../src/lab/wait.ts';

if (process.pid !== 1) throw new Error('start this with npm run test:deploy');

const directory = `${process.env['CACHE']}/run`;
/** Every machine has this directory at /srv. */
export const shared = `${directory}/shared`;
/** The address of this process. A machine with it also shares this process's loopback. */
export const ownAddress = '10.0.0.1';
export const patienceMs = 600_000;
export const systemd = ['/usr/lib/systemd/systemd'];

export const ip = (line: string): void => void execFileSync('ip', line.split(' '));
export const report = (text: string): void => console.log(`[${Math.round(process.uptime())} s] ${text}`);

mkdirSync(shared, { recursive: true });
appendFileSync(`${shared}/hosts`, '127.0.0.1 localhost\n');
execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/run']);
ip('link set lo up');
ip('link add switch address 02:00:00:00:00:01 up type bridge');
ip(`address add ${ownAddress}/16 dev switch`);

export class Machine {
  readonly name: string;
  readonly address: string;
  /** The variables of every command. */
  readonly variables: Record<string, string> = {};
  readonly #init: readonly string[];
  #process: ChildProcess;

  constructor(name: string, address = ownAddress, init = ['tini', 'sleep', 'infinity']) {
    this.name = name;
    this.address = address;
    this.#init = init;
    appendFileSync(`${shared}/hosts`, `${address} ${name}\n`);
    if (address === ownAddress) return;
    ip(`netns add ${name}`);
    ip(`link add ${name} master switch type veth peer eth0 netns ${name}`);
    for (const line of [`address add ${address}/16 dev eth0`, 'link set eth0 up', 'link set lo up'])
      ip(`-netns ${name} ${line}`);
  }

  get #initPid(): string {
    const { pid } = this.#process;
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  }

  async boot(): Promise<this> {
    const network = this.address === ownAddress ? '/proc/1/ns/net' : `/run/netns/${this.name}`;
    if (this.address !== ownAddress) ip(`link set ${this.name} up`);
    const words = [`--net=${network}`, 'bash', 'test/deploy/boot.sh', this.name, ...this.#init];
    this.#process = spawn('nsenter', words, { stdio: ['ignore', 'inherit', 'inherit'] });
    await waitFor(this.name, patienceMs, () => existsSync(`/proc/${this.#initPid}/root/run/booted`));
    if (this.#init === systemd) await this.until('systemctl is-active ssh');
    return this;
  }

  /** The cable goes first, so that no other machine sees a connection close. */
  async powerOff(): Promise<void> {
    ip(`link set ${this.name} down`);
    process.kill(Number(this.#initPid), 'SIGKILL');
    await once(this.#process, 'exit');
  }

  /** Starts a program that runs until the machine stops. */
  start(name: string, script: string): void {
    const log = openSync(`${directory}/${this.name}-${name}.log`, 'a');
    this.#shell(script, { stdio: ['ignore', log, log] });
  }

  /** Prints the script and its output, which it also returns. Throws if a command fails. */
  async run(script: string): Promise<string> {
    report(`${this.name}# ${script}`);
    const { code, output } = await this.#attempt(script, text => process.stdout.write(text));
    if (code !== 0) throw new Error(`exit code ${code}; the disks and logs are in ${directory}`);
    return output.trim();
  }

  async until(script: string): Promise<void> {
    report(`${this.name}# until ${script}`);
    const log = `${directory}/attempts.log`;
    const succeeds = async () => (await this.#attempt(script, text => appendFileSync(log, text))).code === 0;
    await waitFor(`that command; see ${log}`, patienceMs, succeeds, 5_000);
  }

  async #attempt(script: string, onOutput: (text: Buffer) => void) {
    const child = this.#shell(script, { stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    child.stdout.on('data', onOutput).on('data', text => (output += text));
    child.stderr.on('data', onOutput);
    const [code] = await once(child, 'close', { signal: AbortSignal.timeout(3 * patienceMs) });
    return { code, output };
  }

  #shell(script: string, options: object): ChildProcess {
    const scope = this.#init === systemd ? '/init.scope' : '';
    const groups = process.env['CGROUPS']
      .split(' ')
      .map(group => `${group}/${this.name}-${this.#process.pid}${group.includes('/unified/') ? scope : ''}`);
    const enter = groups.map(group => `echo $$ >${group}/cgroup.procs`).join(' && ');
    const shell = ['nsenter', '--all', '--target', this.#initPid, 'bash', '-eo', 'pipefail', '-c', script];
    const env = { ...process.env, ...this.variables };
    return spawn('sh', ['-c', `${enter} && exec "$@"`, 'sh', ...shell], { ...options, env });
  }
}

/** Starts MinIO with the bucket `backups`, and returns the variables that lead to it. */
export function startBucket(machine: Machine): Record<string, string> {
  const settings =
    'MINIO_ROOT_USER=tester MINIO_ROOT_PASSWORD=bucket-secret MINIO_UPDATE=off MINIO_BROWSER=off';
  machine.start('minio', `mkdir -p /srv/s3/backups; ${settings} minio server /srv/s3`);
  return {
    AWS_ENDPOINT_URL: `http://${machine.address}:9000`,
    AWS_ACCESS_KEY_ID: 'tester',
    AWS_SECRET_ACCESS_KEY: 'bucket-secret',
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}
