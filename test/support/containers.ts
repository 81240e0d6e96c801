/**
 * Runs what a container would run as plain processes. Each container gets a loopback address of its own,
 * which replaces its host name and the addresses at which it listens, so the ports stay as written. A
 * directory replaces each mount.
 */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { endProcess, program } from '../../src/lab/local-process.ts';
import { keepOutput } from './process-logs.ts';

const instructions = readFileSync(new URL('../../deploy/Dockerfile', import.meta.url), 'utf8')
  .replaceAll('\\\n', '')
  .split(/^FROM .*$/m)
  .at(-1);
const valuesOf = name =>
  [...instructions.matchAll(new RegExp(`^${name} (.*)$`, 'gm'))].map(match => match[1]);

/** The last stage of the Dockerfile. */
export const image = {
  user: valuesOf('USER')[0],
  directory: valuesOf('WORKDIR')[0],
  environment: Object.fromEntries(valuesOf('ENV').map(text => text.split('='))),
  entrypoint: JSON.parse(valuesOf('ENTRYPOINT')[0]),
  command: JSON.parse(valuesOf('CMD')[0]),
  healthCheck: JSON.parse(valuesOf('HEALTHCHECK')[0].split(' CMD ')[1]),
};

export class Containers {
  readonly #directory: string;
  readonly #addresses: Map<string, string>;
  readonly #children = [];

  constructor(directory: string, hosts: readonly string[]) {
    const network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
    this.#addresses = new Map(hosts.map((host, index) => [host, `${network}.${index + 1}`]));
    this.#directory = directory;
    symlinkSync(program, join(this.volume('bin'), 'obstandby'));
  }

  addressOf(host: string): string {
    return this.#addresses.get(host);
  }

  volume(name: string): string {
    mkdirSync(join(this.#directory, name), { recursive: true });
    return join(this.#directory, name);
  }

  /** `mounts` maps the container's paths to real ones. `ended` resolves with the exit code and the output. */
  run({ host, mounts, environment }, words: readonly string[]) {
    const paths = new RegExp(`(?<![\\w/])(${Object.keys(mounts).join('|')})(?![\\w-])`, 'g');
    const translated = (text: string): string =>
      text
        .replaceAll(/\b(0\.0\.0\.0|127\.0\.0\.1)\b/g, this.addressOf(host))
        .replaceAll(/[\w.-]+(?=:\d)/g, name => this.#addresses.get(name) ?? name)
        .replaceAll(paths, path => mounts[path]);
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('AWS_'));
    const [command, ...parameters] = words.map(translated);
    const child = spawn(command, parameters, {
      cwd: mounts[image.directory] ?? this.#directory,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: {
        ...Object.fromEntries(inherited),
        HOME: this.#directory,
        PATH: [this.volume('bin'), dirname(process.execPath), process.env.PATH].join(':'),
        ...Object.fromEntries(Object.entries(environment).map(([name, value]) => [name, translated(value)])),
      },
    });
    this.#children.push(child);
    keepOutput(host, child.stderr);
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', bytes => (output += bytes));
    const ended = once(child, 'close').then(([code]) => ({ code, output }));
    return { child, ended, output: () => output };
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map(child => endProcess(child, 'SIGTERM')));
  }
}
