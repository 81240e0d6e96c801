/** One run of the model test: draws the steps of a seed. To add a command, add a row to `#steps`. */
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { must } from '../../../src/base/assert.ts';
import { Violation } from '../clusters/history.ts';
import { directionOf } from '../direction.ts';
import { type Command, Judge, type Moment, tenantNames } from './judge.ts';
import * as model from './model.ts';
import { drawMigration, drawWrite, firstSchema } from './scripts.ts';
import { changeApiToken, failOver, outage, restoreAll, switchOver } from './site-steps.ts';
import type { Report } from './sites.ts';

/** Long enough for tenants to become cold at both sites. */
const idleMs = 15_000;
/** A purge deletes its objects after ten minutes. */
const purgedMs = 660_000;

export class DataWorld extends Judge {
  readonly #commands: number;
  readonly #migrations: Command[] = [];
  #serial = 0;

  readonly #steps: readonly (readonly [weight: number, step: () => Promise<unknown>])[] = [
    [6, () => this.#write(this.#oneOrAll())],
    [5, () => this.#migrate()],
    [5, () => this.#rewind()],
    [3, () => this.#exportAndAdopt()],
    [3, () => this.#drop()],
    [3, () => this.#undrop()],
    [1, () => this.#erase()],
    [3, () => this.#changeToken()],
    [2, () => this.#purge()],
    [2, () => changeApiToken(this)],
    [2, () => switchOver(this)],
    [2, () => failOver(this)],
    [1, () => restoreAll(this, this.#moment())],
    [1, () => this.audit()],
  ];

  constructor(seed: number, commands: number, trace?: (line: string) => void) {
    const direction = directionOf(seed);
    super(direction.seed, trace);
    this.reversed(direction.isReversed);
    this.#commands = commands;
  }

  protected override async play(): Promise<Record<string, number>> {
    const { random, scheduler } = this;
    [this.primary] = this.firstAndJoined;
    await this.install(this.primary, this.archive.location);
    await this.pair();
    if (this.isReversed) {
      await this.#adoptNew();
      await switchOver(this);
    }
    // Steps are drawn without replacement, so that a short run has every kind.
    const deck: (() => Promise<unknown>)[] = [];
    while ((this.counts['commands'] ?? 0) < this.#commands) {
      while (this.living.length < 2) await this.#adoptNew();
      await scheduler.sleep(random.pick([10, 10, 1_000, idleMs]));
      await this.#mark();
      if (deck.length === 0)
        deck.push(...this.#steps.flatMap(([weight, step]) => Array.from({ length: weight }, () => step)));
      await must(deck.splice(random.between(0, deck.length - 1), 1)[0], 'a step')();
    }
    await this.audit();
    await this.repeat(this.primary, ['archive', 'verify', '--all']);
    return this.counts;
  }

  async #mark(): Promise<void> {
    this.moments.push({ time: this.now, states: new Map(this.states) });
    await this.scheduler.sleep(10);
  }

  /** Each call returns another time, so that two rewinds are equal only if one repeats the other. */
  #moment(): Moment {
    const { time, states } = this.random.pick(this.moments.slice(this.random.pick([0, -8, -8])));
    return { time: time + ++this.#serial, states };
  }

  #oneOrAll(): string | null {
    return this.random.chance(1, 2) ? null : this.random.pick(this.living);
  }

  /** Prefers a name in the given state. */
  #name(isWanted: (state: model.State) => boolean): string {
    const wanted = tenantNames.filter(name => isWanted(this.stateOf(name)));
    return this.random.pick(wanted.length === 0 ? tenantNames : wanted);
  }

  /** Sometimes repeats a finished command after another write, and always one that was incomplete. */
  async #run(command: Command): Promise<Report> {
    const report = await this.judge(command);
    if (report.exitCode === 4 || this.random.chance(1, 6)) {
      await this.#write(null);
      await this.judge(command);
    }
    return report;
  }

  /** A pattern sends the script through the API. A plain name would need the MySQL listener. */
  async #write(target: string | null): Promise<void> {
    const script = drawWrite(this.random, ++this.#serial);
    const words = ['sql', `${target ?? ''}*`, '-e', script.sql];
    await this.judge({ words, target, effect: model.runScript(this.folder, script) });
  }

  async #migrate(): Promise<void> {
    const script = drawMigration(this.random, ++this.#serial);
    const name = `m${this.#serial}`;
    const on = (target: string | null): Command => ({
      words: ['sql', target ?? '--all', '--migration', name, '-e', script.sql],
      target,
      effect: model.runScript(this.folder, script, name),
    });
    this.#migrations.push(on(null));
    await this.#run(on(this.#oneOrAll()));
  }

  /** Shows whether each tenant knows which migrations it has. */
  async #repeatMigration(): Promise<void> {
    if (this.#migrations.length > 0) await this.judge(this.random.pick(this.#migrations.slice(-3)));
  }

  async #rewind(): Promise<void> {
    const target = this.#oneOrAll();
    const to = (time: number, scn = time): Command => ({
      words: ['tenant', 'rewind', target ?? '--all', '--until-scn', String(scn)],
      target,
      effect: model.rewind(this.folder, time, scn, target === null),
    });
    const before = this.now;
    const { undoScn } = await this.#run(to(this.#moment().time));
    if (undoScn !== undefined && this.random.chance(1, 2)) await this.judge(to(before, undoScn));
    if (this.random.chance(1, 3)) await this.#repeatMigration();
  }

  async #adoptNew(): Promise<void> {
    const layout = this.random.pick(['', 'PRAGMA page_size = 1024;', 'PRAGMA auto_vacuum = FULL;']);
    const file = must(this.folder.changed(null, layout + firstSchema(++this.#serial)), 'a new file');
    await this.#adopt(file, { file, migrations: [] });
  }

  async #adopt(source: string, content: model.Content): Promise<void> {
    const target = this.#name(({ living }) => living === null);
    const folder = this.folder.newPath();
    mkdirSync(folder);
    copyFileSync(source, join(folder, `${target}.db`));
    const words = this.random.pick([
      ['adopt', folder],
      ['tenant', 'create', target, '--from-sqlite', source],
    ]);
    words.push('--foreign-keys', 'on');
    await this.#run({ words, target, effect: model.adopt(content), hasSteps: true });
  }

  async #exportAndAdopt(): Promise<void> {
    const exported = await this.#export(this.random.chance(1, 2) ? this.#moment().time : null);
    if (exported === null) return;
    await this.#adopt(...exported);
    await this.#repeatMigration();
  }

  /** Returns the file and what it holds, or null after a refusal that the model allows. */
  async #export(time: number | null): Promise<[string, model.Content] | null> {
    const target = this.random.pick(this.living);
    const path = this.folder.newPath();
    const until = time === null ? [] : ['--until-scn', String(time)];
    const words = ['tenant', 'export', target, '--to', path, ...until];
    const { exitCode } = await this.judge({ words, target, effect: model.readAt(time ?? Infinity) });
    if (exitCode !== 0) return null;
    const tenant = must(this.stateOf(target).living, 'the exported tenant');
    const version = must(model.versionAt(tenant, time ?? Infinity), 'the exported version');
    this.compare(`the export of ${target}`, version.file, path);
    return [path, version];
  }

  async #drop(): Promise<void> {
    const target = this.random.pick(this.living);
    await this.#run({
      words: ['tenant', 'drop', target, '--yes'],
      target,
      effect: model.drop,
      hasSteps: true,
    });
  }

  async #undrop(): Promise<void> {
    const target = this.#name(({ living, dropped }) => living === null && dropped.length > 0);
    await this.#run({ words: ['tenant', 'undrop', target], target, effect: model.undrop, hasSteps: true });
  }

  async #erase(): Promise<void> {
    const target = this.#name(({ living, dropped }) => living !== null || dropped.length > 0);
    const words = ['tenant', 'erase', target, '--yes'];
    const { tenants = [] } = await this.#run({ words, target, effect: model.erase, hasSteps: true });
    const left = tenants.flatMap(({ incarnation }) => this.pathsWith(must(incarnation, 'an incarnation')));
    if (left.length > 0) throw new Violation(`differs: the erased ${target} has left ${left.join()}`);
  }

  async #changeToken(): Promise<void> {
    const target = this.#oneOrAll();
    const tokens = this.stateOf(target ?? this.random.pick(this.living)).living?.tokens ?? [];
    const isRevoking = tokens.length > 0 && this.random.chance(2, 3);
    const token = isRevoking ? this.random.pick(tokens) : `app${++this.#serial}`;
    const selection = target === null ? ['--all-tenants'] : ['--tenant', target];
    const effect = isRevoking ? model.revokeToken(token) : model.createToken(token);
    await this.#run({
      words: ['token', isRevoking ? 'revoke' : 'create', token, ...selection],
      target,
      effect,
      reachesDropped: isRevoking,
    });
  }

  /** The backup gives the next purge something to delete. The export reads a time that must be kept. */
  async #purge(): Promise<void> {
    const target = this.#oneOrAll();
    const selection = target ?? '--all';
    const { time } = this.#moment();
    await this.judge({ words: ['backup', selection], target, effect: model.noChange });
    const keepMs = Math.ceil((this.now - time) / 1_000) + 2_000;
    const words = ['archive', 'purge', selection, '--keep', `${keepMs}ms`];
    await this.#run({ words, target, effect: model.purge(keepMs) });
    if (this.random.chance(1, 3)) await outage(this, purgedMs);
    await this.#export(time);
  }
}
