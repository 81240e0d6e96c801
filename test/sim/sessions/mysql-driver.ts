/** A MySQL driver that keeps the status flags of every response, which `mysql2` does not show. */
import { ByteReader } from '../../../src/mysql/byte-reader.ts';
import type { Packet } from '../../../src/mysql/packet-reader.ts';
import { command, status } from '../../../src/mysql/wire-constants.ts';
import { rootPassword } from '../../support/front-end.ts';
import { errorNumber, isError, isOk, readResult, WireClient } from '../../support/mysql-wire.ts';
import type { Result } from './history.ts';

export type Response =
  | { readonly kind: 'ok'; readonly result?: Result }
  | { readonly kind: 'error'; readonly number: number; readonly sqlState: string; readonly message: string }
  | { readonly kind: 'closed' };

export class MysqlDriver {
  readonly #wire: WireClient;
  readonly #prepared = new Map<string, Buffer>();
  #status = 0;

  private constructor(port: number) {
    this.#wire = new WireClient(port);
  }

  /** Returns undefined if the login fails. */
  static async connect(port: number): Promise<MysqlDriver | undefined> {
    const driver = new MysqlDriver(port);
    if (isOk(await driver.#wire.login('root@acme', rootPassword))) return driver;
    await driver.close();
    return undefined;
  }

  /** An error packet has no flags, so MariaDB's drivers assume a transaction after one. */
  get inTransaction(): boolean {
    return (this.#status & status.inTransaction) !== 0;
  }

  query(sql: string): Promise<Response> {
    this.#wire.command(command.query, sql);
    return this.#response('text');
  }

  async prepare(sql: string): Promise<Response> {
    this.#wire.command(command.statementPrepare, sql);
    const first = await this.#wire.next();
    if (!isOk(first)) return this.#failure(first);
    this.#prepared.set(sql, Buffer.from(first.payload.subarray(1, 5)));
    for (let column = first.payload.readUInt16LE(5); column > 0; column--) await this.#wire.next();
    return { kind: 'ok' };
  }

  /** Like Connector/J, it drops the error of a prepare, and sends the statement as text. */
  async execute(sql: string): Promise<Response> {
    if (!this.#prepared.has(sql) && (await this.prepare(sql)).kind !== 'ok') return this.query(sql);
    this.#wire.command(command.statementExecute, this.#prepared.get(sql), Buffer.of(0, 1, 0, 0, 0));
    return this.#response('binary');
  }

  ping(): Promise<Response> {
    this.#wire.command(command.ping);
    return this.#response('text');
  }

  reset(): Promise<Response> {
    this.#prepared.clear();
    this.#wire.command(command.resetConnection);
    return this.#response('text');
  }

  close(): Promise<void> {
    return this.#wire.close();
  }

  async #response(protocol: 'text' | 'binary'): Promise<Response> {
    const packets: Packet[] = [];
    for (;;) {
      const packet = await this.#wire.next();
      if (packet === undefined || isError(packet)) return this.#failure(packet);
      packets.push(packet);
      if (packets.length === 1 ? !isOk(packet) : packet.payload[0] !== 0xfe) continue;
      const reader = new ByteReader(packet.payload, 1);
      reader.length('changes');
      reader.length('insert id');
      this.#status = reader.u16('status');
      if (packets.length === 1) return { kind: 'ok' };
      const { columns, rows } = readResult(packets, protocol);
      return { kind: 'ok', result: [columns.map(({ name }) => name), ...rows.map(row => row.map(String))] };
    }
  }

  #failure(packet: Packet | undefined): Response {
    if (packet === undefined) return { kind: 'closed' };
    this.#status |= status.inTransaction;
    const text = packet.payload.toString('utf8', 4);
    return { kind: 'error', number: errorNumber(packet), sqlState: text.slice(0, 5), message: text.slice(5) };
  }
}
