/** An arbiter or observer on loopback for demos, benchmarks and tests. Its address survives restarts. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { must } from '../base/assert.ts';
import { fetchSafely } from '../client/http-request.ts';
import { freePort } from './free-port.ts';
import { LocalProcess } from './local-process.ts';

interface Addresses {
  readonly address: string;
  readonly httpAddress: string;
}

/** Configuration keys beside the ports and the directory. */
interface Settings {
  readonly listen?: object;
  readonly [key: string]: unknown;
}

export class LocalAuxiliary<Announced = unknown> extends LocalProcess {
  readonly directory: string;
  readonly configFile: string;
  readonly #program: string;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #settings: Settings;
  #ready: (Addresses & Announced) | null = null;
  #startMs = 0;

  constructor(
    program: 'arbiter' | 'observer',
    name: string,
    parent: string,
    environment: NodeJS.ProcessEnv,
    settings: Settings,
  ) {
    super(name, join(parent, name, `${program}.log`));
    this.#program = program;
    this.#environment = environment;
    this.#settings = settings;
    this.directory = join(parent, name);
    this.configFile = join(parent, `${name}.yaml`);
    mkdirSync(this.directory, { recursive: true, mode: 0o700 });
  }

  get dataDirectory(): string {
    return join(this.directory, 'data');
  }

  protected get ready(): Addresses & Announced {
    return must(this.#ready, `an ${this.#program} that was started`);
  }

  get address(): string {
    return this.ready.address;
  }

  get startMs(): number {
    return this.#startMs;
  }

  /** Resolves when it is ready; a later start takes the same address again. Throws the program's error. */
  async start(): Promise<void> {
    if (this.#ready === null) this.#writeConfig(await freePort(), await freePort());
    const startedAt = performance.now();
    const words = [this.#program, '--config', this.configFile];
    this.#ready = await this.launch<Addresses & Announced>(words, this.#environment)();
    this.#startMs = performance.now() - startedAt;
  }

  /** After this, the next start is a different one at the same address. */
  wipe(): void {
    rmSync(this.dataDirectory, { recursive: true, force: true });
  }

  async status(): Promise<unknown> {
    return JSON.parse(await this.get('/status'));
  }

  async get(path: string): Promise<string> {
    const token = readFileSync(join(this.dataDirectory, 'http.token'), 'utf8').trim();
    const answer = await fetchSafely(`http://${this.ready.httpAddress}${path}`, {
      headers: { authorization: `Bearer ${token}` },
    });
    return answer.text();
  }

  #writeConfig(port: number, httpPort: number): void {
    const config = {
      ...this.#settings,
      dataDirectory: this.dataDirectory,
      listen: { ...this.#settings.listen, port },
      http: { port: httpPort },
    };
    writeFileSync(this.configFile, stringify(config), { mode: 0o600 });
  }
}
