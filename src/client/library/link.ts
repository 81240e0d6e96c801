/** One mysql2 connection. Values are always sent as bound parameters, so nothing depends on escaping. */
import type { Socket } from 'node:net';
import mysql from 'mysql2';
import type { NetAddress } from '../../base/address.ts';
import { catalogue } from '../../base/catalogue.ts';
import { openMysqlSocket } from '../mysql-socket.ts';
import { preparedStatementsMax } from './limits.ts';
import type { Settings } from './options.ts';

export type Value = string | number | bigint | boolean | Date | Uint8Array | null;
export type Row = Record<string, unknown>;

export interface Outcome {
  readonly rows: Row[];
  readonly affectedRows: number;
  /** A string if it is too large for a number. */
  readonly insertId: number | string;
  /** The status flags of a response without rows. */
  readonly serverStatus?: number;
}

/** mysql2 would send a whole number as a DOUBLE, which the SQLite dialect stores as a REAL. */
const typed = (value: Value): Value | mysql.TypedParameterValue =>
  typeof value === 'number' && Number.isSafeInteger(value) ? mysql.TypedParameter.LONGLONG(value) : value;

/** mysql2 refuses surplus values by itself, and an error without a SQLSTATE would count as a lost server. */
function asFromServer(error: Error): Error {
  const { number: errno, sqlState } = catalogue.OBS_SQL_PARAMETER_COUNT.mysql;
  return error.message.startsWith('Too many bind parameters')
    ? Object.assign(error, { errno, sqlState })
    : error;
}

export class Link {
  isClosed = false;
  readonly #socket: Socket;
  readonly #connection: mysql.Connection;
  readonly #onClose: (link: Link) => void;
  #reject: ((error: Error) => void) | undefined;

  /** Begins to log in. A failure rejects the first statement. */
  constructor(address: NetAddress, login: string, settings: Settings, onClose: (link: Link) => void) {
    const { password, ssl } = settings;
    this.#onClose = onClose;
    // mysql2 would only half-close its own socket, which a hung server never completes.
    const socket = openMysqlSocket(address, ssl);
    this.#socket = socket.stream;
    this.#connection = mysql.createConnection({
      ...socket,
      user: login,
      password,
      connectAttributes: { _client_name: 'obstandby' },
      connectTimeout: 0,
      supportBigNumbers: true,
      timezone: 'Z',
      maxPreparedStatements: preparedStatementsMax,
    });
    this.#connection.on('error', (error: Error) => this.close(error));
    this.#connection.on('end', () => this.close());
  }

  /** One at a time. Rejects with the error of mysql2. */
  run(sql: string, values: readonly Value[] = []): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) throw new Error('the connection is closed');
      this.#reject = reject;
      const settle = (error: mysql.QueryError | null, result: mysql.QueryResult): void => {
        this.#reject = undefined;
        if (error) {
          reject(asFromServer(error));
          if (error.fatal) this.close();
        } else if (Array.isArray(result)) resolve({ rows: result as Row[], affectedRows: 0, insertId: 0 });
        else {
          const { affectedRows, insertId, serverStatus } = result;
          resolve({ rows: [], affectedRows, insertId, serverStatus });
        }
      };
      if (values.length === 0) this.#connection.query(sql, settle);
      else this.#connection.execute(sql, values.map(typed), settle);
    });
  }

  /** The server rolls back an open transaction. */
  close(error?: Error): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#reject?.(error ?? new Error('the connection was closed'));
    this.#connection.destroy();
    this.#socket.destroy();
    this.#onClose(this);
  }
}
