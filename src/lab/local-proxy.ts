/** A local proxy, set up as an operator would: `obstandby proxy init`, then `proxy run` in a real process. */
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { must } from '../base/assert.ts';
import { freePort } from './free-port.ts';
import type { LocalCluster } from './local-cluster.ts';
import { LocalProcess } from './local-process.ts';

export class LocalProxy extends LocalProcess {
  readonly #configFile: string;
  readonly #settings: object;
  #sqlPort: number | undefined;

  /** `settings`: top-level keys of proxy.yaml. */
  constructor(directory: string, settings: object = {}) {
    super('proxy', join(directory, 'proxy.log'));
    this.#configFile = join(directory, 'proxy.yaml');
    // Workers outlive a killed supervisor by drainMs.
    this.#settings = { drainMs: 0, ...settings };
  }

  get sqlPort(): number {
    return must(this.#sqlPort, 'the port of a started proxy');
  }

  get workerPids(): number[] {
    return readFileSync(this.logFile, 'utf8')
      .split('\n')
      .filter(line => line.includes('"worker is ready"'))
      .map(line => (JSON.parse(line) as { pid: number }).pid);
  }

  /** The sites must be running. Resolves when the proxy is ready. */
  async start(sites: readonly LocalCluster[]): Promise<void> {
    const port = await freePort();
    const siteFlags = sites.flatMap(({ running }) => ['--site', must(running[0], 'a server').configFile]);
    await this.launch(['proxy', 'init', ...siteFlags, '--port', String(port), '--out', this.#configFile])();
    await this.kill();
    appendFileSync(this.#configFile, stringify(this.#settings));
    await this.run();
    this.#sqlPort = port;
  }

  /** Starts the proxy with the configuration that `start` wrote. */
  async run(): Promise<void> {
    await this.launch(['proxy', 'run', '--config', this.#configFile])();
  }
}
