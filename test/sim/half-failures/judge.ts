/** The checks on a pair: who serves during the fault, what recovers after it, and what the archive restores. */
import { needsAction } from '../../../src/api/status/findings.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { ObError } from '../../../src/base/errors.ts';
import { Violation } from '../clusters/history.ts';
import type { Site } from '../clusters/server.ts';
import { ClientSites, heldBackMs, type Status } from './sites.ts';

/** A client retries for this long. */
const patienceMs = 30_000;
const recoveryMs = 240_000;
/** The operator gives the sites this long to recover by themselves. */
const unattendedMs = 20_000;
const commandsMax = 12;
/** Commands that need a person's word for something, or that give up protection or data. */
const overrides =
  /--force|--skip-archive|--primary-down|--discard|^(tenant (open|drop)|standby (forget|unfollow)|failover|archive (stop|accept))/;

/** Whether `status` tells its reader that clients of this tenant will fail. A failing archive alone does not. */
function foretellsRefusal({ tenants, findings }: Status, name: string): boolean {
  const info = tenants.find(each => each.name === name);
  if (info === undefined || !findings.some(each => needsAction(each) && (each.tenant ?? name) === name))
    return false;
  const isClosed =
    info.role === 'PRIMARY' ? info.writesRefused !== null : info.standby?.syncStatus !== 'NORMAL';
  return isClosed || info.failure !== null || info.damage !== undefined || info.switchoverStatus !== 'NORMAL';
}

const isArchiving = ({ archive }: TenantInfo): boolean => archive?.state === 'DOING';

export abstract class Judge extends ClientSites {
  /**
   * Each tenant takes a write at a running site, or `status` says beforehand that it will not. With
   * `mustServe`, saying so is not enough.
   */
  async checkService(mustServe: boolean): Promise<void> {
    const sites = [this.primary, this.standby].filter(({ isDown }) => !isDown);
    const statuses: Status[] = [];
    for (const site of sites) statuses.push(await this.status(site));
    const check = async (name: string): Promise<void> => {
      const wasForetold = statuses.some(
        status =>
          foretellsRefusal(status, name) &&
          (status === statuses[0] ||
            status.tenants.some(each => each.name === name && each.role === 'PRIMARY')),
      );
      const isExcused = wasForetold && !mustServe;
      const refusals = await this.#refusals(
        sites,
        name,
        site => this.insert(site, name),
        isExcused ? 0 : patienceMs,
      );
      if (refusals === null) return this.#checkReads(sites, statuses, name);
      this.tell(`${name} takes no write: ${refusals}`);
      this.count('foretold refusals');
      if (isExcused) return;
      const said = wasForetold
        ? 'although only the archive has failed'
        : `but status said ${describe(statuses, name)}`;
      throw new Violation(`stopped serving: ${name} takes no write, ${said}; ${refusals}`);
    };
    await Promise.all(this.names.map(check));
  }

  /** Without an override, both sites come to have every row, and a `status` that asks for nothing. */
  async checkRecovery(): Promise<void> {
    const { scheduler } = this;
    const began = scheduler.now;
    const typed: string[] = [];
    for (; ; await scheduler.sleep(4_000)) {
      const statuses = [await this.status(this.a), await this.status(this.b)];
      const wrong = this.#wrongIn(statuses);
      if (wrong === null) break;
      if (scheduler.now - began > recoveryMs) throw new Violation(`no way forward: ${wrong}`);
      if (scheduler.now - began > unattendedMs && typed.length < commandsMax)
        await this.#follow(statuses, typed);
    }
    this.hasClients = false;
    for (const name of this.names) {
      const refusals = await this.#refusals(this.sites, name, site => this.insert(site, name));
      if (refusals !== null)
        throw new Violation(`no way forward: status is content with ${name}, but ${refusals}`);
      const [writer, reader] = this.ledgerOf(name).last?.site === 'a' ? this.sites : [this.b, this.a];
      await this.#mustGetAll(writer, name, 0);
      await this.#mustGetAll(reader, name, patienceMs);
    }
  }

  /** The real archive has every row. `busy` is left to `checkRestore`, so that its log stays held back. */
  async checkExports(): Promise<void> {
    for (const ledger of this.ledgers.values()) {
      if (ledger.name === 'busy') continue;
      await this.#withinLag(async () => {
        const refusal = await this.exportFrom(ledger.last?.site === 'a' ? this.a : this.b, ledger);
        if (refusal !== null)
          throw new Violation(`lost commit: the archive cannot restore ${ledger.name}: ${refusal}`);
      });
    }
  }

  /** A new site restores every row from the real archive. */
  async checkRestore(): Promise<void> {
    const site = this.addSite('c');
    await this.#withinLag(async () => {
      await this.install(site);
      const { exitCode, output } = await this.type(site, `restore --all --from ${this.archive.location}`);
      if (exitCode !== 0) throw new Violation(`lost commit: the archive cannot be restored: ${output}`);
      for (const name of this.names) await this.#mustGetAll(site, name, 5_000);
    });
  }

  /**
   * An archive may lag by the time for which log is held back. A reader usually ends that time, but cannot if
   * the archiver's beacon went to another copy of the archive.
   */
  async #withinLag(check: () => Promise<void>): Promise<void> {
    try {
      await check();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      this.tell(`the archive may still lag: ${error.message}`);
      await this.scheduler.sleep(heldBackMs);
      await check();
    }
  }

  async #mustGetAll(site: Site, name: string, withinMs: number): Promise<void> {
    const ledger = this.ledgerOf(name);
    for (const deadline = this.scheduler.now + withinMs; ; await this.scheduler.sleep(500)) {
      const ids = await this.select(site, name);
      if (!(ids instanceof ObError) && ledger.missingFrom(ids).length === 0) return;
      if (this.scheduler.now < deadline) continue;
      if (ids instanceof ObError)
        throw new Violation(`no way forward: ${name} at ${site.name}: ${ids.message}`);
      ledger.mustBeIn(ids, `site ${site.name}`);
    }
  }

  /** The site that has just taken a write has every row and takes the only writes. A standby answers reads. */
  async #checkReads(sites: readonly Site[], statuses: readonly Status[], name: string): Promise<void> {
    const ledger = this.ledgerOf(name);
    const { last } = ledger;
    for (const [index, site] of sites.entries()) {
      if (site.name === last?.site) {
        const ids = await this.select(site, name);
        if (!(ids instanceof ObError)) ledger.mustBeIn(ids, `the primary at ${site.name}`, last.time);
        continue;
      }
      await this.insert(site, name);
      const status = statuses[index];
      if (status?.tenants.find(each => each.name === name)?.role !== 'STANDBY') continue;
      const read = () => this.select(site, name).then(ids => (ids instanceof ObError ? ids : null));
      const refusals = foretellsRefusal(status, name) ? null : await this.#refusals([site], name, read);
      if (refusals !== null)
        throw new Violation(`stopped serving: ${refusals}, but status said ${describe([status], name)}`);
    }
  }

  /** Returns null as soon as a site has run the statement, or else each site's last refusal. */
  async #refusals(
    sites: readonly Site[],
    name: string,
    statement: (site: Site) => Promise<ObError | null>,
    withinMs = patienceMs,
  ): Promise<string | null> {
    for (const deadline = this.scheduler.now + withinMs; ; await this.scheduler.sleep(1_000)) {
      const refusals: string[] = [];
      for (const site of sites) {
        const refusal = await statement(site);
        if (refusal === null) return null;
        refusals.push(`${name} at ${site.name}: ${refusal.code} ${refusal.message}`);
      }
      if (this.scheduler.now >= deadline) return refusals.join('; ');
    }
  }

  #wrongIn(statuses: readonly Status[]): string | null {
    const problems = statuses.flatMap(({ findings }, index) =>
      findings
        .filter(needsAction)
        .map(
          ({ tenant, problem, nextStep }) =>
            `${this.sites[index]?.name} ${tenant ?? ''}: ${problem} → ${nextStep}`,
        ),
    );
    for (const name of this.names) {
      const copies = statuses.flatMap(({ tenants }) => tenants.filter(each => each.name === name));
      const roles = copies
        .map(({ role }) => role)
        .sort()
        .join(' and ');
      if (roles !== 'PRIMARY and STANDBY') problems.push(`${name} has the roles ${roles}`);
      else if (!copies.some(each => each.role === 'PRIMARY' && isArchiving(each)))
        problems.push(`${name} is not archived`);
    }
    return problems.length === 0 ? null : problems.join('\n');
  }

  /** Runs the command that `status` prints and that has been tried least often. */
  async #follow(statuses: readonly Status[], typed: string[]): Promise<void> {
    const advice = this.sites.flatMap((site, index) =>
      (statuses[index]?.findings ?? [])
        .filter(needsAction)
        .flatMap(({ commands }) => commands)
        .filter(({ args, isComplete, isElsewhere }) => isComplete && !isElsewhere && args[0] !== 'status')
        .filter(({ args }) => !overrides.test(args.join(' ')))
        .map(({ args }) => ({ site, args, line: `${site.name} ${args.join(' ')}` })),
    );
    const runsOf = ({ line }: { line: string }): number => typed.filter(each => each === line).length;
    const [next] = advice.filter(each => runsOf(each) < 2).sort((one, other) => runsOf(one) - runsOf(other));
    if (next === undefined) return;
    typed.push(next.line);
    this.count('operator commands');
    await this.command(next.site, next.args);
  }
}

const describe = (statuses: readonly Status[], name: string): string =>
  JSON.stringify(
    statuses.map(({ findings }) =>
      findings.flatMap(each => ((each.tenant ?? name) === name ? each.problem : [])),
    ),
  );
