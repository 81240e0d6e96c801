/** A tenant that is cold between its rare writes, and must never lose one. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { netAddress } from '../../../src/base/address.ts';
import { sitePassword } from '../../../src/lab/paired-sites.ts';
import { until } from '../../support/wait.ts';
import type { Site } from './site.ts';

const redirectsMax = 5;

export class ColdTenant {
  readonly name: string;
  /** The role epoch at the last `writeAt`. */
  epoch = 1;
  #rows = 0;

  constructor(name: string) {
    this.name = name;
  }

  /** Reads first, because a read must not depend on a write to see every row. The first attempt must succeed. */
  async write(address: string): Promise<void> {
    const login = { ...netAddress(address), user: `root@${this.name}`, password: sitePassword };
    const connection = await createConnection({ ...login, connectTimeout: 60_000 });
    const assertRows = async () => {
      const [rows] = await connection.query<RowDataPacket[]>('SELECT n FROM written');
      assert.equal(rows.length, this.#rows, `${this.name} has lost a row`);
    };
    try {
      if (this.#rows === 0) await connection.query('CREATE TABLE IF NOT EXISTS written (n INT PRIMARY KEY)');
      await assertRows();
      await connection.query('INSERT INTO written VALUES (?)', [this.#rows + 1]);
      this.#rows += 1;
      await assertRows();
    } finally {
      await connection.end();
    }
  }

  /**
   * Writes at the server that `status` names. As for a warm tenant, that server may refuse because another one
   * leads by then. Any other error is a failure.
   */
  async writeAt({ cluster }: Site): Promise<void> {
    const isRunning = (address: unknown) =>
      cluster.running.some(({ addresses }) => addresses.sqlAddress === address);
    for (let redirects = 0; ; redirects += 1) {
      const { placement, roleEpoch } = await until(
        `${this.name} has a server`,
        () => cluster.call('tenant-show', { name: this.name }),
        info => isRunning(info.placement?.leaderSql),
      );
      this.epoch = roleEpoch;
      try {
        return await this.write(String(placement?.leaderSql));
      } catch (error) {
        if (!/its leader serves clients at \d/.test(error.message) || redirects === redirectsMax) throw error;
        await sleep(1_000);
      }
    }
  }
}
