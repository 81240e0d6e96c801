/** An application on `@libsql/client`. It sends statements ahead, and goes on after every error. */
import { type Client, createClient, type ResultSet } from '@libsql/client';
import type { SimRandom } from '../../support/sim/random.ts';
import { readShape, type Step } from './history.ts';
import { type Drawn, Statements } from './statements.ts';
import type { Place, SessionWorld } from './world.ts';

type Outcome<Value> = { readonly value: Value } | { readonly isUnknown: boolean };

export class LibsqlClient {
  readonly #world: SessionWorld;
  readonly #place: Place;
  readonly #name: string;
  readonly #random: SimRandom;
  readonly #statements: Statements;
  readonly #client: Client;
  #shapeVersion = 0;

  constructor(world: SessionWorld, place: Place, name: string, random: SimRandom) {
    this.#world = world;
    this.#place = place;
    this.#name = name;
    this.#random = random;
    this.#statements = new Statements(random, () => world.nextToken());
    this.#client = createClient({ url: place.url, authToken: world.token });
  }

  async run(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      this.#shapeVersion = this.#place.isStandby ? 0 : this.#world.history.shapeVersion;
      await (this.#random.chance(1, 2) ? this.#transaction() : this.#inOneRequest());
    }
  }

  async close(): Promise<void> {
    this.#client.close();
  }

  async #inOneRequest(): Promise<void> {
    const drawn = this.#draw(() => this.#statements.any());
    const texts = drawn.map(({ sql }) => sql);
    const outcome = await this.#call(texts.join('; '), async () =>
      texts.length === 1 ? [await this.#client.execute(texts[0])] : this.#client.batch(texts, 'deferred'),
    );
    if ('value' in outcome)
      this.#record(
        drawn.flatMap((each, index) => this.#stepOf(each, outcome.value[index])),
        'committed',
      );
    else if (outcome.isUnknown)
      this.#record(
        drawn.filter(({ token }) => token !== undefined),
        'unknown',
      );
  }

  async #transaction(): Promise<void> {
    const random = this.#random;
    const open = await this.#client.transaction(random.pick(['write', 'write', 'deferred', 'read']));
    const steps: Step[] = [];
    const next = (): Drawn => {
      const kind = random.between(0, 7);
      if (kind === 0) return this.#statements.savepoint();
      return kind === 1 ? this.#statements.failing() : this.#statements.any();
    };
    for (let left = random.between(1, 3); left > 0; left--) {
      const drawn = this.#draw(next);
      await this.#world.turn();
      const outcomes = await Promise.all(drawn.map(({ sql }) => this.#settle(sql, open.execute(sql))));
      for (const [index, outcome] of outcomes.entries())
        if ('value' in outcome) steps.push(...this.#stepOf(drawn[index], outcome.value));
    }
    if (random.chance(1, 4)) await this.#call('ROLLBACK', () => open.rollback());
    else {
      const outcome = await this.#call('COMMIT', () => open.commit());
      if ('value' in outcome || outcome.isUnknown)
        this.#record(steps, 'value' in outcome ? 'committed' : 'unknown');
    }
    open.close();
  }

  #draw(next: () => Drawn): Drawn[] {
    return Array.from({ length: this.#random.pick([1, 1, 2, 3]) }, next);
  }

  #stepOf(drawn: Drawn, { columns, rows }: ResultSet): Step[] {
    if (columns.length === 0) return [drawn];
    const result = [columns, ...rows.map(row => Array.from(row, String))];
    this.#statements.note(result);
    if (drawn.sql !== readShape) return [{ ...drawn, result }];
    this.#world.history.checkShape(this.#name, result, this.#shapeVersion);
    return [];
  }

  #record(steps: readonly Step[], end: 'committed' | 'unknown'): void {
    this.#world.record({ client: this.#name, steps, end });
  }

  async #call<Value>(what: string, call: () => Promise<Value>): Promise<Outcome<Value>> {
    await this.#world.turn();
    return this.#settle(what, call());
  }

  async #settle<Value>(what: string, call: Promise<Value>): Promise<Outcome<Value>> {
    try {
      const value = await call;
      this.#world.trace(`${this.#name}: ${what} -> ok ${JSON.stringify(value?.['rows']) ?? ''}`);
      return { value };
    } catch (error) {
      this.#world.trace(`${this.#name}: ${what} -> ${error.message.slice(0, 200)}`);
      this.#world.count(`libSQL ${error.code}`);
      if (error.code === undefined || error.code === 'OBS_SQL_INTERNAL') throw error;
      return { isUnknown: error.code === 'OUTCOME_UNKNOWN' };
    }
  }
}
