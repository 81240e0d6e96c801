/** An arbiter process on loopback, for the demo, the benchmarks and the process tests. It keeps its address across restarts. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { must } from '../base/assert.ts';
import { freePort } from './free-port.ts';
import { LocalProcess } from './local-process.ts';

interface Ready {
  readonly address: string;
  readonly httpAddress: string;
  readonly nodeId: string;
}

export interface ServedCluster {
  readonly name: string;
  readonly secretFile: string;
}

export class LocalArbiter extends LocalProcess {
  readonly directory: string;
  readonly configFile: string;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #clusters: readonly ServedCluster[];
  readonly #listen: Readonly<Record<string, unknown>>;
  #ready: Ready | null = null;
  #startMs = 0;

  /** `listen`: further keys of the configuration's `listen` section */
  constructor(
    name: string,
    parent: string,
    clusters: readonly ServedCluster[],
    environment: NodeJS.ProcessEnv = process.env,
    listen: Readonly<Record<string, unknown>> = {},
  ) {
    super(name, join(parent, name, 'arbiter.log'));
    this.#clusters = clusters;
    this.#environment = environment;
    this.#listen = listen;
    this.directory = join(parent, name);
    this.configFile = join(parent, `${name}.yaml`);
    mkdirSync(this.directory, { recursive: true, mode: 0o700 });
  }

  get dataDirectory(): string {
    return join(this.directory, 'data');
  }

  get address(): string {
    return must(this.#ready, 'an arbiter that was started').address;
  }

  get nodeId(): string {
    return must(this.#ready, 'an arbiter that was started').nodeId;
  }

  get startMs(): number {
    return this.#startMs;
  }

  /** Resolves when it is ready; a later start takes the same address again. Throws the arbiter's error. */
  async start(): Promise<void> {
    if (this.#ready === null) this.#writeConfig(await freePort(), await freePort());
    const startedAt = performance.now();
    this.#ready = await this.launch<Ready>(['arbiter', '--config', this.configFile], this.#environment)();
    this.#startMs = performance.now() - startedAt;
  }

  /** After this, the next start is a different arbiter at the same address. */
  wipe(): void {
    rmSync(this.dataDirectory, { recursive: true, force: true });
  }

  async status(): Promise<unknown> {
    return JSON.parse(await this.get('/status'));
  }

  async get(path: string): Promise<string> {
    const token = readFileSync(join(this.dataDirectory, 'http.token'), 'utf8').trim();
    const { httpAddress } = must(this.#ready, 'an arbiter that was started');
    const answer = await fetch(`http://${httpAddress}${path}`, {
      headers: { authorization: `Bearer ${token}` },
    });
    return answer.text();
  }

  #writeConfig(port: number, httpPort: number): void {
    const config = {
      dataDirectory: this.dataDirectory,
      clusters: this.#clusters,
      listen: { ...this.#listen, port },
      http: { port: httpPort },
    };
    writeFileSync(this.configFile, stringify(config), { mode: 0o600 });
  }
}
