/**
 * Two paired sites with the settings of `init`, and their clients. One run has a tenant of each temperature:
 *
 * - `busy` commits every two seconds, so its archiver holds log back;
 * - `idle` is only read, so it stays warm, and its archive is complete;
 * - `cold` has no client, except when a step asks for it.
 */
import Database from 'better-sqlite3';
import type { Finding } from '../../../src/api/status/findings.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { isObError, ObError } from '../../../src/base/errors.ts';
import { housekeepingMs, tickMs } from '../../../src/platform/tick.ts';
import type { StatementResult } from '../../../src/tenant/engine.ts';
import { runCommand } from '../clusters/cli.ts';
import { createTable, executeAt } from '../clusters/clients.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import { Violation } from '../clusters/history.ts';
import type { Site } from '../clusters/server.ts';
import { DataSites } from '../data-model/sites.ts';
import { Ledger } from './ledger.ts';

export interface Status {
  readonly tenants: readonly TenantInfo[];
  readonly findings: readonly Finding[];
}

/** By then an archiver has tried to store the log that it held back. */
export const heldBackMs = 65_000;
const clientPauseMs = 2_000;
/** A client gives up on one statement after this long. */
const statementMs = 30_000;

export abstract class ClientSites extends DataSites {
  readonly ledgers = new Map<string, Ledger>();
  #lastSignUp: { readonly name: string; readonly at: number } | null = null;
  /** While this is false, `busy` and `idle` get no statements. */
  hasClients = false;

  ledgerOf(name: string): Ledger {
    return must(this.ledgers.get(name), `the ledger of ${name}`);
  }

  /** Runs a command line, whatever its outcome. */
  type(site: Site, line: string) {
    return this.command(site, line.split(' '));
  }

  async status(site: Site): Promise<Status> {
    const { output } = await runCommand(must(servingAt(site)[0], 'a server'), ['status', '--json']);
    const { tenants = [], findings } = JSON.parse(must(/^\{.*/m.exec(output), 'a line of JSON')[0]);
    if (findings === undefined)
      throw new Violation(`no way forward: status fails at ${site.name}: ${output}`);
    return { tenants, findings };
  }

  /** Creates a tenant at the primary's site. Returns false if that is refused. */
  async signUp(name: string): Promise<boolean> {
    const { exitCode } = await this.type(this.primary, `tenant create ${name}`);
    if (exitCode !== 0 && !(await this.list(this.primary)).some(each => each.name === name)) return false;
    const created = await this.#execute(this.primary, name, createTable);
    if (created instanceof ObError)
      throw new Violation(`stopped serving: the new tenant ${name}: ${created.message}`);
    this.ledgers.set(name, new Ledger(name));
    this.names.push(name);
    this.#lastSignUp = { name, at: this.scheduler.now };
    return true;
  }

  /**
   * Call after a failover. A site publishes a new tenant at its next update of the catalogue, so one that it
   * created just before its loss at `lostAt` may be unknown everywhere else. Guarantees lists this limit.
   */
  async forgetUnpublished(lostAt: number): Promise<void> {
    const last = this.#lastSignUp;
    if (last === null || lostAt - last.at > housekeepingMs + tickMs) return;
    if ((await this.list(this.primary)).some(({ name }) => name === last.name)) return;
    this.ledgers.delete(last.name);
    this.names.splice(this.names.indexOf(last.name), 1);
  }

  /** Returns null if the site has acknowledged a new row. */
  async insert(site: Site, name: string): Promise<ObError | null> {
    const ledger = this.ledgerOf(name);
    const [id, before] = [ledger.nextId(), ledger.last];
    const result = await this.#execute(site, name, `INSERT INTO list (id) VALUES (${id})`);
    if (result instanceof ObError) return result;
    const tenants = servingAt(site).flatMap(({ parts }) => parts.registry.find(name) ?? []);
    const { leadership, log } = must(
      tenants.find(each => each.leadership !== null),
      'the leader that committed',
    );
    const epoch = leadership?.role.view().row.opening?.epoch ?? 0;
    const { lsn, scn: time } = log.state().end;
    ledger.acknowledged({ id, site: site.name, epoch, lsn, time }, before);
    return null;
  }

  async select(site: Site, name: string): Promise<number[] | ObError> {
    const result = await this.#execute(site, name, 'SELECT id FROM list');
    if (result instanceof ObError) return result;
    return result.kind === 'rows' ? result.rows.map(([id]) => Number(id)) : [];
  }

  /** Exports a tenant's last commit from the archive, and compares the rows. Returns the refusal, if any. */
  async exportFrom(site: Site, ledger: Ledger): Promise<string | null> {
    if (ledger.last === undefined) return null;
    const [path, { time }] = [this.folder.newPath(), ledger.last];
    const { exitCode, output } = await this.type(
      site,
      `tenant export ${ledger.name} --to ${path} --until-scn ${time}`,
    );
    if (exitCode !== 0) return output;
    const file = new Database(path, { readonly: true });
    const ids = file.prepare('SELECT id FROM list').pluck().all() as number[];
    file.close();
    ledger.mustBeIn(ids, 'an export', time);
    return null;
  }

  /** The writer tries both sites, as an application without a proxy does. */
  protected startClients(): void {
    const repeat = async (statement: () => Promise<unknown>): Promise<void> => {
      for (; ; await this.scheduler.sleep(clientPauseMs)) if (this.hasClients) await statement();
    };
    const writers = this.sites.map(site => () => this.insert(site, 'busy'));
    for (const statement of [...writers, () => this.select(this.primary, 'idle')])
      repeat(statement).catch((error: unknown) => this.scheduler.fail(error));
  }

  /** Logs in at one server after another. Returns the last refusal if none runs the statement. */
  async #execute(site: Site, name: string, sql: string): Promise<StatementResult | ObError> {
    const lost = (): ObError => new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: 'a statement' });
    let refusal = lost();
    for (const serving of servingAt(site)) {
      const run = async (): Promise<StatementResult> => {
        await serving.sql.wake?.(name);
        return executeAt(serving, name, sql);
      };
      const { promise: timeout, reject } = Promise.withResolvers<never>();
      const cancel = this.scheduler.loop.after(statementMs, () => reject(lost()));
      try {
        return await Promise.race([serving.process.serve(run(), lost), timeout]);
      } catch (error) {
        if (!isObError(error) || error.code === 'OBS_BUG') throw error;
        refusal = error;
      } finally {
        cancel();
      }
    }
    return refusal;
  }
}
