/**
 * A single server on this machine: a data directory and a real process on loopback. The demo, the benchmarks
 * and the process tests use it to start, pause, kill and restart servers.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { ObError } from '../base/errors.ts';
import type { ApiClient } from '../client/api-client.ts';
import { connectApi } from '../client/http-request.ts';
import { freePort } from './free-port.ts';
import { LocalProcess } from './local-process.ts';

interface Addresses {
  readonly sqlAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
}

interface StartLine extends Addresses {
  /** The server waits to join a cluster, and only its API listens. It prints another line when it serves. */
  readonly waiting?: boolean;
}

export class LocalSite extends LocalProcess {
  readonly directory: string;
  readonly configFile: string;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #settings: Readonly<Record<string, object | string>>;
  #addresses: Addresses | undefined;
  #serving: Promise<StartLine> | undefined;

  /**
   * `settings`: configuration keys and sections beside addresses and directory, as the schema spells them.
   */
  constructor(
    name: string,
    parent: string,
    environment = process.env,
    settings: Readonly<Record<string, object | string>> = {},
  ) {
    super(name, join(parent, name, 'server.log'));
    this.directory = join(parent, name);
    this.configFile = join(parent, `${name}.yaml`);
    this.#environment = { ...environment };
    this.#settings = settings;
    mkdirSync(parent, { recursive: true, mode: 0o700 });
    this.#writeConfig({ sql: 0, peer: 0, http: 0 });
  }

  get dataDirectory(): string {
    return join(this.directory, 'data');
  }

  get sqlPort(): number {
    return portOf(this.addresses.sqlAddress);
  }

  get addresses(): Addresses {
    if (this.#addresses === undefined) throw new ObError('OBS_CLI_NOT_RUNNING', { path: this.dataDirectory });
    return this.#addresses;
  }

  /** Takes effect at the next start; null removes the variable. */
  setEnvironment(name: string, value: string | null): void {
    if (value === null) delete this.#environment[name];
    else this.#environment[name] = value;
  }

  get token(): string {
    return readFileSync(join(this.dataDirectory, 'http.token'), 'utf8').trim();
  }

  get api(): ApiClient {
    return connectApi({ token: this.token, url: `http://${this.addresses.httpAddress}` });
  }

  /** Starts the server; resolves when it is ready. A later start takes the same ports again. */
  async start(): Promise<void> {
    mkdirSync(this.directory, { recursive: true, mode: 0o700 });
    if (this.#addresses === undefined) {
      const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
      this.takeAddresses({
        sqlAddress: await address(),
        peerAddress: await address(),
        httpAddress: await address(),
      });
    }
    const nextLine = this.launch<StartLine>(['server', '--config', this.configFile], this.#environment);
    const line = await nextLine();
    this.#serving = line.waiting === true ? nextLine() : undefined;
    if (this.#serving === undefined) this.takeAddresses(line);
    else this.#serving.catch(() => {});
  }

  async serving(): Promise<void> {
    if (this.#serving !== undefined) this.takeAddresses(await this.#serving);
  }

  /** The next start listens there. */
  takeAddresses({ sqlAddress, peerAddress, httpAddress }: Addresses): void {
    this.#addresses = { sqlAddress, peerAddress, httpAddress };
    this.#writeConfig({ sql: portOf(sqlAddress), peer: portOf(peerAddress), http: portOf(httpAddress) });
  }

  /** The data directory is empty, as a new disk would be. The server must not run. */
  wipe(): void {
    if (!existsSync(this.dataDirectory)) return;
    // The directory itself may be where a disk is mounted.
    for (const name of readdirSync(this.dataDirectory))
      rmSync(join(this.dataDirectory, name), { recursive: true, force: true });
  }

  #writeConfig(ports: { sql: number; peer: number; http: number }): void {
    const section = (name: string, port: number): object => ({
      ...(this.#settings[name] as object | undefined),
      port,
    });
    const config = {
      clusterName: this.name,
      ...this.#settings,
      dataDirectory: this.dataDirectory,
      sql: section('sql', ports.sql),
      peer: section('peer', ports.peer),
      http: section('http', ports.http),
    };
    writeFileSync(this.configFile, stringify(config), { mode: 0o600 });
  }
}

const portOf = (address: string): number => Number(address.slice(address.lastIndexOf(':') + 1));
