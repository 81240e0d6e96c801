/** Draws the statements that both kinds of client send. They are valid in both dialects. */
import type { SimRandom } from '../../support/sim/random.ts';
import { readAccounts, readShape, type Result } from './history.ts';

export interface Drawn {
  readonly sql: string;
  readonly token?: number;
}

export class Statements {
  readonly #random: SimRandom;
  readonly #nextToken: () => number;
  /** The last balance that the client has read. */
  #seen: readonly string[] = ['1', '100'];

  constructor(random: SimRandom, nextToken: () => number) {
    this.#random = random;
    this.#nextToken = nextToken;
  }

  note(result: Result | undefined): void {
    if (result?.[0]?.[1] === 'balance') this.#seen = result[1];
  }

  read(suffix = ''): Drawn {
    const one = `SELECT id, balance FROM account WHERE id = ${this.#random.between(1, 2)}${suffix}`;
    return { sql: suffix === '' ? this.#random.pick([one, one, readAccounts, readShape]) : one };
  }

  write(): Drawn {
    const [id, balance] = this.#seen;
    return this.#random.chance(2, 3)
      ? this.#update(`balance = ${Number(balance) + this.#random.between(1, 9)}`, id)
      : this.#update('balance = balance + 1', String(this.#random.between(1, 3)));
  }

  /** The first leaves a transaction open, and the others roll it back. */
  failing(): Drawn {
    const kind = this.#random.between(0, 9);
    if (kind < 4) return { sql: 'INSERT INTO account (id) VALUES (1)' };
    return this.#update(kind < 9 ? 'balance = -1' : 'pad = zeroblob(2000000)', '1');
  }

  savepoint(): Drawn {
    const verb = this.#random.pick(['SAVEPOINT', 'SAVEPOINT', 'ROLLBACK TO SAVEPOINT', 'RELEASE SAVEPOINT']);
    return { sql: `${verb} s` };
  }

  any(): Drawn {
    const kind = this.#random.between(0, 11);
    if (kind < 5) return this.read();
    return kind < 11 ? this.write() : this.failing();
  }

  #update(assignment: string, id: string): Drawn {
    const token = this.#nextToken();
    return { sql: `UPDATE account SET ${assignment}, token = ${token} WHERE id = ${id}`, token };
  }
}
