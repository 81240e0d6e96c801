/** Judges one customer of the backend by the rows that its token opens. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import type { Deployment } from './deployment.ts';
import { areCertified } from './history.ts';
import type { Site } from './site.ts';

export class Customer {
  readonly name: string;
  readonly secret: string;
  token: string | null = null;
  /** The rows that the tenant must have. One whose loss has been accounted for is removed. */
  acknowledged: { n: number; answeredMs: number }[] = [];
  /** The role epoch at the last audit, or null before the first. */
  auditedEpoch: number | null = null;

  constructor(name: string, secret: string) {
    this.name = name;
    this.secret = secret;
  }

  /**
   * A sign-up after a failover replaces a tenant that had neither a standby nor a backup. `status` then names
   * the earlier tenant, and these are its next steps. An audited customer has had a standby.
   */
  async saveSuperseded(deployment: Deployment, site: Site): Promise<void> {
    const { name } = this;
    assert.equal(this.auditedEpoch, null, `lost customer: ${name} had a standby, but was created again`);
    const file = join(deployment.directory, `${name}-${Math.round(performance.now())}.db`);
    await deployment.mustRun(site, `tenant export ${name} --to`, file);
    const database = new Database(file, { readonly: true });
    const saved = this.#own(database.prepare('SELECT owner, n FROM visits').all());
    database.close();
    deployment.note(`  ${name} was superseded, and the export has ${saved.size} rows`);
    this.acknowledged = this.acknowledged.filter(({ n }) => !saved.has(n));
    await deployment.mustRun(site, `tenant drop ${name} --force`);
  }

  async audit(deployment: Deployment, rows, epoch: number): Promise<void> {
    const { name } = this;
    const present = this.#own(rows);
    const missing = this.acknowledged.filter(({ n }) => !present.has(n));
    if (missing.length > 0) {
      const latest = await Promise.all(
        deployment.sites.map(({ cluster }) => cluster.call('certificate', { name }).catch(() => null)),
      );
      const certificates = latest.filter(each => each !== null && each.newEpoch > (this.auditedEpoch ?? 1));
      const loss = `${name} lacks ${missing.length} of ${this.acknowledged.length} rows`;
      assert.ok(
        areCertified(missing, certificates),
        `lost customer: ${loss}; certificates: ${JSON.stringify(certificates)}`,
      );
      deployment.note(`  ${loss}, which a certificate covers`);
      this.acknowledged = this.acknowledged.filter(({ n }) => present.has(n));
    }
    this.auditedEpoch = epoch;
  }

  #own(rows): Set<number> {
    for (const { owner } of rows) assert.equal(owner, this.name, `${this.name} has a row of ${owner}`);
    return new Set(rows.map(({ n }) => n));
  }
}
