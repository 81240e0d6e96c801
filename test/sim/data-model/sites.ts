/** The product's side of the model test: two paired sites with the settings of `init` and `join`. */
import { globSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { TenantOutcome } from '../../../src/api/tenant-batch.ts';
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { portsFrom } from '../../../src/cli/commands/init.ts';
import { firstConfigText } from '../../../src/server/config/first-config.ts';
import { parseConfig } from '../../../src/server/config/server-config.ts';
import { sqlOperations } from '../../../src/server/tenant-sql.ts';
import { MysqlFrontEnd } from '../../../src/sql/front-end.ts';
import { createStatementServices } from '../../../src/sql/statement-services.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { type CommandResult, runCommand } from '../clusters/cli.ts';
import { ColdSites, coolAfterMs, servingAt } from '../clusters/cold-sites.ts';
import { Violation } from '../clusters/history.ts';
import type { Server, Serving, Site } from '../clusters/server.ts';
import { Folder } from './files.ts';

/** A command's exit code, and the fields of its JSON that the test reads. */
export interface Report extends CommandResult {
  readonly tenants?: readonly (TenantOutcome & { readonly incarnation?: string })[];
  readonly undoScn?: number;
  readonly wasInterrupted: boolean;
}

const waitMsMax = 90_000;

export abstract class DataSites extends ColdSites {
  readonly folder = new Folder(join(this.directory, 'model'));
  readonly random: SimRandom;
  primary = this.a;
  /** How long each kind of command last took, so that a kill can land inside the next one. */
  readonly #durations = new Map<string, number>();

  constructor(seed: number, trace?: (line: string) => void) {
    super([1, 1], new SimRandom(seed).fork(), trace);
    this.random = new SimRandom(seed);
    this.scheduler.waitsForFiles = true;
  }

  get standby(): Site {
    return this.primary === this.a ? this.b : this.a;
  }

  /** The time of day in microseconds. */
  get now(): number {
    return must(this.sites.flatMap(servingAt)[0], 'a server').process.clock.wall();
  }

  /** Starts a site on an empty disk. Only the time after which tenants become cold is shortened. */
  async install(site: Site, location: string | null = null): Promise<void> {
    await this.kill(site);
    for (const { config, name: host } of site.servers) {
      rmSync(config.dataDirectory, { recursive: true });
      mkdirSync(config.dataDirectory);
      const text = firstConfigText({
        clusterName: site.name,
        dataDirectory: config.dataDirectory,
        sysPasswordFile: 'unused',
        archive: location,
        keep: '14d',
        libsql: false,
        host,
        ports: portsFrom('2881'),
      });
      const { archive, jobs, log, role, tenant } = parseConfig(text, this.directory);
      Object.assign(config, {
        archive,
        jobs,
        log,
        role,
        tenant: { ...tenant, coolAfterMs, warmMax: 0 },
      });
    }
    await this.start(site);
  }

  override async pair(): Promise<void> {
    await this.install(this.standby);
    const credential = await this.call(this.primary, 'standby-credential', { site: this.standby.name });
    await this.call(this.standby, 'standby-follow', credential);
  }

  async kill(site: Site): Promise<void> {
    this.tell(`${site.name} is killed`);
    for (const server of site.servers) server.kill();
    await this.scheduler.sleep(1);
  }

  override async start(site: Site): Promise<void> {
    await super.start(site);
    for (const server of site.servers) await serveClients(server, must(server.serving, 'a server'));
  }

  /** Runs a command. If `mayInterrupt`, a site may be killed meanwhile, and is then started again. */
  async command(site: Site, words: readonly string[], mayInterrupt = false): Promise<Report> {
    const { random, scheduler } = this;
    const kind = words.slice(0, /^(tenant|token|archive)$/.test(words[0] ?? '') ? 2 : 1).join(' ');
    const running = this.sites.filter(({ isDown }) => !isDown);
    const victim = random.pick([site, ...running]);
    const killMs = random.fraction() * (this.#durations.get(kind) ?? 100);
    const cancel = mayInterrupt ? scheduler.loop.after(killMs, () => void this.kill(victim)) : null;
    const startedAt = scheduler.now;
    this.tell(`${site.name}: obstandby ${words.join(' ').replaceAll(/\s+/g, ' ')}`);
    const result = await runCommand(must(servingAt(site)[0], 'a server'), [...words, '--json']);
    cancel?.();
    this.tell(`  exit code ${result.exitCode}: ${result.output.slice(0, 1_500)}`);
    for (const what of ['commands', `exit code ${result.exitCode}`]) this.count(what);
    if (result.exitCode === 0) this.count(kind);
    if (result.output.includes('OBS_BUG')) throw new Violation(`internal error: ${result.output}`);
    const killed = running.find(({ isDown }) => isDown);
    if (killed !== undefined) {
      this.count('interruptions');
      await this.start(killed);
    } else if (result.exitCode === 0) this.#durations.set(kind, scheduler.now - startedAt);
    // Node's own warnings go to the console too.
    const json = must(/^\{.*/m.exec(result.output), 'a line of JSON')[0];
    return { ...JSON.parse(json), ...result, wasInterrupted: killed !== undefined };
  }

  /** Exports a tenant, and returns the file. */
  async read(site: Site, name: string): Promise<string> {
    const path = this.folder.newPath();
    await this.eventually(async () => {
      const words = ['tenant', 'export', name, '--to', path];
      const { exitCode, output } = await runCommand(must(servingAt(site)[0], 'a server'), words);
      return exitCode === 0 ? null : `${name} cannot be read at ${site.name}: ${output}`;
    });
    return path;
  }

  /** Waits until `check` returns null instead of what is wrong. */
  async eventually(check: () => Promise<string | null>): Promise<void> {
    for (const deadline = this.scheduler.now + waitMsMax; ; await this.scheduler.sleep(1_000)) {
      const wrong = await check().catch((error: unknown) => {
        if (isObError(error) && error.code !== 'OBS_BUG') return error.message;
        throw error;
      });
      if (wrong === null) return;
      if (this.scheduler.now > deadline) throw new Violation(`no way forward: ${wrong}`);
    }
  }

  /** The files and folders at both sites and in the archive whose names contain this text. */
  pathsWith(text: string): string[] {
    return globSync(`**/*${text}*`, { cwd: this.directory });
  }
}

/** Adds the parts of a server that the other simulations do without: SQL sessions and API tokens. */
export async function serveClients({ config }: Server, { parts, sql: directory }: Serving): Promise<void> {
  const { clock, random, logger, onFatal } = parts.host;
  const version = '0.0.0';
  const row = { ip: '', sqlPort: 0, rpcPort: 0, zone: config.zone, version, startTime: 0 };
  const services = createStatementServices({ clock, viewTimeoutMs: 10_000, server: () => row });
  const { operations } = parts.control;
  const ports = { clock, random, logger, onFatal };
  const host = new MysqlFrontEnd({ ...ports, address: config.sql, directory, operations, services, version });
  parts.local.sql = sqlOperations(host, directory, config.tenant.sizeBytesMax);
  await parts.tokens.start();
}
