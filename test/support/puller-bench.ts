/** A puller's core that is stepped by hand, and the log of its source. */
import { expect } from 'vitest';
import type { ErrorCode } from '../../src/base/catalogue.ts';
import type { LogChunk, LogPosition } from '../../src/base/log-access.ts';
import { lsn, monoMs, roleEpoch, scnUnlimited, wallMicros } from '../../src/base/scalars.ts';
import { PullerCore } from '../../src/standby/puller-core.ts';
import type { PullerEffect, PullerInput, PullerOptions } from '../../src/standby/puller-messages.ts';
import { groupsAfter, logStart } from './log-groups.ts';

export const wall = wallMicros(1_000);
export const log = groupsAfter(
  logStart,
  100,
  Array.from({ length: 20 }, (_, i) => `group ${i}`),
);
export const chunkAt = (index: number): LogChunk => log[index] ?? (log[0] as LogChunk);
export const endOf = (count: number): LogPosition => (count === 0 ? logStart : chunkAt(count - 1).end);
export const sourceEnd = endOf(20);

/** Steps a core, doing writes at once when told to, and keeps what it asked for. */
export class Bench {
  readonly core: PullerCore;
  now = 0;
  effects: PullerEffect[] = [];
  written: LogChunk[] = [];
  pendingWrite: LogChunk | null = null;
  wakeAt: number | null = null;

  constructor(options: Partial<PullerOptions> = {}) {
    this.core = new PullerCore({
      sources: { addresses: 1, archive: false },
      recoveryUntil: scnUnlimited,
      knownEpoch: roleEpoch(1),
      sourceEnd: null,
      bandwidthBytesPerSecond: 0,
      jitterSeed: 1,
      ...options,
    });
  }

  step(input: PullerInput): PullerEffect[] {
    const effects = this.core.step(input, monoMs(this.now));
    for (const effect of effects) {
      if (effect.kind === 'wake-at') this.wakeAt = effect.at;
      if (effect.kind !== 'write') continue;
      expect(this.pendingWrite).toBeNull();
      this.pendingWrite = effect.chunk;
    }
    this.effects.push(...effects);
    return effects;
  }

  /** Finishes the write under way. */
  flush(): void {
    while (this.pendingWrite !== null) {
      const chunk = this.pendingWrite;
      this.pendingWrite = null;
      this.written.push(chunk);
      this.step({ kind: 'written', end: chunk.end });
    }
  }

  last<K extends PullerEffect['kind']>(kind: K): Extract<PullerEffect, { kind: K }> {
    const found = this.effects.findLast(effect => effect.kind === kind);
    if (found === undefined) throw new Error(`no ${kind} was asked for`);
    return found as Extract<PullerEffect, { kind: K }>;
  }

  count(kind: PullerEffect['kind']): number {
    return this.effects.filter(effect => effect.kind === kind).length;
  }

  /** Lets time pass to the next wake asked for. */
  sleep(): void {
    if (this.wakeAt === null) throw new Error('it asked for no wake');
    this.now = this.wakeAt;
    this.step({ kind: 'wake' });
  }

  connected(options: { epoch?: number; beginLsn?: number } = {}): PullerEffect[] {
    return this.step({
      kind: 'connected',
      link: this.last('connect').link,
      epoch: roleEpoch(options.epoch ?? 1),
      log: { beginLsn: lsn(options.beginLsn ?? 0), end: sourceEnd },
      staleMicros: 0,
      wall,
    });
  }

  stream(): void {
    this.connected();
    this.step({
      kind: 'subscribed',
      link: this.last('subscribe').link,
      end: sourceEnd,
      staleMicros: 0,
      wall,
    });
  }

  chunk(index: number, chunk = chunkAt(index)): PullerEffect[] {
    return this.step({
      kind: 'chunk',
      link: this.last('connect').link,
      chunk,
      sourceEnd,
      staleMicros: 0,
      wall,
    });
  }

  lose(
    problem: Partial<{
      code: ErrorCode;
      begin: number;
    }> = {},
  ): void {
    this.step({
      kind: 'link-lost',
      link: this.last('connect').link,
      problem: {
        code: problem.code ?? 'OBS_PEER_CLOSED',
        message: 'it ended',
        begin: problem.begin === undefined ? null : lsn(problem.begin),
      },
    });
  }
}
