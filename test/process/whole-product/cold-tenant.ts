/**
 * A tenant that is cold at both sites whenever a round begins. It gets one row after each round, and must
 * never lose one.
 */
import assert from 'node:assert/strict';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { netAddress } from '../../../src/base/address.ts';
import { sitePassword } from '../../../src/lab/paired-sites.ts';
import { until } from '../../support/wait.ts';
import type { Site } from './site.ts';

export class ColdTenant {
  static readonly tenant = 'cold';
  #rows = 0;

  /** The first attempt must succeed. */
  async write(address: string): Promise<void> {
    const login = { ...netAddress(address), user: `root@${ColdTenant.tenant}`, password: sitePassword };
    const connection = await createConnection(login);
    try {
      if (this.#rows === 0) await connection.query('CREATE TABLE written (n INT PRIMARY KEY)');
      await connection.query('INSERT INTO written VALUES (?)', [++this.#rows]);
      const [rows] = await connection.query<RowDataPacket[]>('SELECT n FROM written');
      assert.equal(rows.length, this.#rows, 'the cold tenant has lost a row');
    } finally {
      await connection.end();
    }
  }

  /** Writes at the server that `status` names, because a proxy would keep the tenant warm for a minute. */
  async writeAndCool(primary: Site, standby: Site): Promise<void> {
    const show = ({ cluster }: Site) => cluster.call('tenant-show', { name: ColdTenant.tenant });
    const { placement } = await until(
      'the cold tenant has a server',
      () => show(primary),
      info => Boolean(info.placement?.leaderSql),
    );
    await this.write(String(placement?.leaderSql));
    await until(
      'the tenant is cold',
      () => Promise.all([primary, standby].map(show)),
      infos => infos.every(({ cold }) => cold),
    );
  }
}
