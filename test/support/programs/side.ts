/** One of the two servers that run a program, with its client. It can go back to an earlier step. */
import { isUtf8 } from 'node:buffer';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import type { Result } from '../differential/comparison.ts';
import { emptyDatabase } from '../mysql-answers/steps.ts';

const run = promisify(execFile);

interface Login {
  readonly port: number;
  readonly user: string;
  readonly password: string;
  /** What each new client runs first. */
  readonly settings: string;
}

export interface Outcome {
  /** One for each statement. That of a write is a row of its count and its insert id. */
  readonly results: readonly (Result & { readonly statement: string })[];
  /** The number and the message. */
  readonly error?: string;
}

export const isWrite = (statement: string): boolean =>
  /^(INSERT|REPLACE|UPDATE|DELETE|WITH .* UPDATE)\b/.test(statement);

const twoDaysMs = 2 * 86_400_000;

/** A BIT becomes its number, which is how a tenant sends it, and the current time becomes a word. */
const typeCast: ConnectionOptions['typeCast'] = field => {
  const bytes = field.buffer();
  if (bytes === null) return null;
  if (field.type === 'BIT') return String(BigInt(`0x${bytes.toString('hex')}`));
  if (!isUtf8(bytes)) return `0x${bytes.toString('hex')}`;
  const text = bytes.toString();
  const isNow =
    /^(DATETIME|TIMESTAMP)$/.test(field.type) && Math.abs(Date.parse(text) - Date.now()) < twoDaysMs;
  return isNow ? 'now' : text;
};

/** The value that a driver would bind for a literal. */
function boundValue(literal: string): Buffer | string | number | boolean | null {
  const [, prefix = '', quoted] = /^(\w*)'(.*)'$/.exec(literal.replace(/^0x(.*)/, "x'$1'")) ?? [];
  if (quoted === undefined) return literal === 'NULL' ? null : literal === 'TRUE' || Number(literal);
  if (prefix === 'b') return Buffer.of(Number.parseInt(quoted, 2));
  return /^(x|_binary)$/.test(prefix) ? Buffer.from(quoted, prefix === 'x' ? 'hex' : 'utf8') : quoted;
}

async function outcomeOf(client: Connection, sql: string): Promise<Outcome> {
  const [, prepared, literals] = /^(.*) -- with (.*)$/.exec(sql) ?? [];
  const values = literals?.split(' and ').map(boundValue);
  try {
    // Once MySQL has seen a number, it converts a later text for that parameter. So each has its own statement.
    const [answer, fields] = await (prepared === undefined
      ? client.query(sql)
      : client.execute(`${prepared} /* ${values.map(value => typeof value).join()} */`, values));
    const statements = /^CREATE .*TRIGGER/.test(sql) ? [sql] : sql.split('; ');
    const [answers, columns] = statements.length > 1 ? [answer, fields] : [[answer], [fields]];
    const results = statements.map((statement, at) => {
      if (columns?.[at] !== undefined) return { statement, rows: answers[at], columns: columns[at] };
      const { affectedRows, insertId } = answers[at];
      const rows = isWrite(statement) ? [[`${affectedRows} affected`, `id ${insertId}`]] : [];
      return { statement, rows, columns: [] };
    });
    return { results };
  } catch (error) {
    if (!(error.errno >= 1000) || error.fatal === true) throw error;
    return { results: [], error: `${error.errno} ${error.message}` };
  }
}

export class Side {
  readonly #login: Login;
  #client: Connection | undefined;
  /** The steps and the loaded dumps since the database was emptied. */
  #history: (string | Buffer)[] = [];

  constructor(login: Login) {
    this.#login = login;
  }

  get position(): number {
    return this.#history.length;
  }

  /** Empties the database, and repeats what came before `position`. */
  async rewind(position: number): Promise<void> {
    const kept = this.#history.slice(0, position);
    this.#history = [];
    await this.#connect('utf8mb4_0900_ai_ci', true);
    await emptyDatabase(this.#client);
    for (const step of kept) await this.run(step);
  }

  /** Runs a step, or loads a dump. */
  async run(step: string | Buffer): Promise<Outcome> {
    this.#history.push(step);
    if (typeof step !== 'string') return this.#load(step);
    if (step.endsWith(' -- by another client')) return this.#runAsAnother(step);
    const [, collation, counted] = /^-- connect with (\w+), counting (\w+) rows$/.exec(step) ?? [];
    if (collation === undefined) return this.read(step);
    await this.#connect(collation, counted === 'matched');
    return { results: [] };
  }

  /** As `run`, for statements that need not be repeated. */
  read(sql: string): Promise<Outcome> {
    return outcomeOf(this.#client, sql);
  }

  /** The quoted names of the tables, without the views. */
  async tableNames(): Promise<string[]> {
    const [rows] = await this.#client.query({ sql: 'SHOW FULL TABLES', typeCast: (_, next) => next() });
    return rows.flatMap(([name, kind]) => (String(kind) === 'VIEW' ? [] : `\`${name}\``)).toSorted();
  }

  async dump(): Promise<Buffer> {
    const options = ['--single-transaction', '--skip-lock-tables', '--no-tablespaces', '--hex-blob'];
    return (await this.#runProgram('mysqldump', options)).stdout;
  }

  async close(): Promise<void> {
    // The next client must not wait for this one's locks.
    await this.#client?.query('ROLLBACK; UNLOCK TABLES; SELECT RELEASE_ALL_LOCKS()');
    await this.#client?.end();
    this.#client = undefined;
  }

  async #runAsAnother(sql: string): Promise<Outcome> {
    const client = await this.#newClient('utf8mb4_general_ci', true);
    try {
      // A shrunk program may have left a transaction open.
      await client.query('SET innodb_lock_wait_timeout = 1, lock_wait_timeout = 1');
      return await outcomeOf(client, sql);
    } finally {
      await client.end();
    }
  }

  async #connect(collation: string, countsMatches: boolean): Promise<void> {
    await this.close();
    this.#client = await this.#newClient(collation, countsMatches);
  }

  async #newClient(collation: string, countsMatches: boolean): Promise<Connection> {
    const { settings, ...login } = this.#login;
    const client = await createConnection({
      ...login,
      host: '127.0.0.1',
      database: 'acme',
      charset: collation,
      // With SESSION_TRACK, mysql2 would follow SET NAMES on only one of the servers.
      flags: ['-SESSION_TRACK', ...(countsMatches ? [] : ['-FOUND_ROWS'])],
      multipleStatements: true,
      rowsAsArray: true,
      // Few results have the same columns, so compiling their parsers would not pay.
      disableEval: true,
      typeCast,
    });
    await client.query(settings);
    return client;
  }

  async #load(dump: Buffer): Promise<Outcome> {
    const loading = this.#runProgram('mysql', []);
    // The client stops reading at the first error, which it reports itself.
    loading.child.stdin.on('error', () => undefined).end(dump);
    try {
      await loading;
      return { results: [] };
    } catch (error) {
      const [, number, message] = /^ERROR (\d+) [^:]*: (.*)$/m.exec(String(error.stderr)) ?? [];
      if (number === undefined) throw error;
      return { results: [], error: `${number} ${message}` };
    }
  }

  #runProgram(program: string, options: readonly string[]) {
    const { port, user, password } = this.#login;
    const login = [
      '--no-defaults',
      '-h127.0.0.1',
      `-P${port}`,
      `-u${user}`,
      '--default-character-set=utf8mb4',
    ];
    return run(program, [...login, ...options, 'acme'], {
      env: { ...process.env, MYSQL_PWD: password },
      encoding: 'buffer',
    });
  }
}
