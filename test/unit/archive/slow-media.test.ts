/** The archiver's core with much log waiting, over media that take only so many bytes a second. */
import { expect, test } from 'vitest';
import { ArchiveCore } from '../../../src/archive/archiver/core.ts';
import type {
  ActivityResult,
  ArchiverEffect,
  ArchiverInput,
} from '../../../src/archive/archiver/language.ts';
import { applyManifest, type ChainHead, emptyArchive } from '../../../src/archive/chain/chain-core.ts';
import {
  batchRefillMs,
  segmentsInFlightMax,
  segmentTargetBytes,
  storeRequestMsDefault,
} from '../../../src/archive/limits.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { logStreamId, lsn, monoMs, roleEpoch, scn, wallMicros } from '../../../src/base/scalars.ts';
import { noHash, type SegmentRecord } from '../../../src/codec/manifest.ts';

const at = (position: number): LogPosition => ({ lsn: lsn(position), scn: scn(position), checksum: 0 });
const epoch = roleEpoch(1);
const siteId = 'north';
const author = {
  incarnation: 'i',
  stream: logStreamId(1001),
  epoch,
  siteId,
  nonce: 'n',
  fullAt: 0,
  state: null,
};

type Sent = Extract<ArchiverEffect, { kind: 'storeChunk' | 'merge' }>;

/** The archiver and its media: what is on its way there arrives at their speed, or is given up. */
class SlowMedia {
  readonly #core = new ArchiveCore({
    epoch,
    siteId,
    operationId: 'o',
    openedAt: null,
    openings: [],
    newRound: false,
    binding: 'Optional',
    pieceSwitchMicros: 86_400_000_000,
    lagTargetMs: 1_000,
    idleMs: 10_000,
    optionalHoldBytes: 1_073_741_824,
  });
  readonly #logBytes: number;
  readonly #inputs: ArchiverInput[] = [];
  #head: ChainHead = { state: emptyArchive, hash: noHash, fullAt: 0 };
  #sent: Sent[] = [];
  #nowMs = 0;
  #wakeAt: number | null = null;
  #chunks = 0;
  bytesPerSecond: number;
  /** Counts requests that ended before their bytes had arrived. */
  timeouts = 0;
  /** The peak number of segments in flight, and the times of the manifests. */
  sentMax = 0;
  readonly manifestsAt: number[] = [];

  constructor(logBytes: number, bytesPerSecond: number) {
    this.#logBytes = logBytes;
    this.bytesPerSecond = bytesPerSecond;
    this.#inputs.push({ kind: 'begin', committed: at(logBytes) });
  }

  get archived(): number {
    return this.#head.state.end?.lsn ?? 0;
  }

  run(seconds: number): void {
    const until = this.#nowMs + seconds * 1_000;
    while (this.#nowMs < until) {
      if (this.#inputs.length === 0) this.#pass(until);
      const input = this.#inputs.shift() ?? { kind: 'wake' };
      const now = { mono: monoMs(this.#nowMs), wall: wallMicros(this.#nowMs * 1_000) };
      for (const effect of this.#core.step(input, now)) this.#perform(effect);
    }
  }

  /** What is on its way shares the link. */
  #pass(until: number): void {
    if (this.#sent.length === 0) {
      this.#nowMs = Math.min(this.#wakeAt ?? until, until);
      return;
    }
    const bytes = this.#sent.reduce((sum, effect) => sum + bytesOf(effect), 0);
    const neededMs = (bytes / this.bytesPerSecond) * 1_000;
    this.#nowMs += Math.min(Math.ceil(neededMs), storeRequestMsDefault);
    const hasArrived = neededMs <= storeRequestMsDefault;
    if (!hasArrived) this.timeouts += this.#sent.length;
    for (const effect of this.#sent.splice(0))
      this.#answer(effect, hasArrived ? arrived(effect) : { kind: 'failed', failure: timeout });
  }

  #perform(effect: ArchiverEffect): void {
    switch (effect.kind) {
      case 'loadChain':
        this.#answer(effect, { kind: 'chainLoaded', head: this.#head });
        return;
      case 'inspect':
        this.#answer(effect, {
          kind: 'inspected',
          found: { history: 'same', hasManifestHole: false, missing: [], base: { from: at(0).lsn } },
        });
        return;
      case 'readChunk': {
        const end = Math.min(this.#logBytes, effect.from + effect.bytesMax);
        const chunk = { chunkId: this.#chunks++, start: at(effect.from), end: at(end), pieceId: 1 };
        this.#answer(effect, {
          kind: 'chunkRead',
          chunk: { ...chunk, firstScn: scn(effect.from), substantial: true },
        });
        return;
      }
      case 'storeChunk':
      case 'merge':
        this.sentMax = Math.max(this.sentMax, this.#sent.push(effect));
        return;
      case 'writeManifest': {
        const { head, records } = effect;
        const step = applyManifest(head.state, {
          ...author,
          number: head.state.number + 1,
          previousHash: head.hash,
          wall: wallMicros(0),
          records,
        });
        if (step.kind === 'broken') throw new Error(step.why);
        this.manifestsAt.push(this.#nowMs);
        this.#head = { ...this.#head, state: step.state };
        this.#answer(effect, { kind: 'manifestWritten', head: this.#head });
        return;
      }
      case 'wakeAt':
        this.#wakeAt = effect.at;
        return;
      default:
    }
  }

  #answer({ generation }: { readonly generation: number }, result: ActivityResult): void {
    this.#inputs.push({ kind: 'done', generation, result });
  }
}

const timeout = { kind: 'unavailable', message: 'no answer in time' } as const;

const bytesOf = (effect: Sent): number =>
  effect.kind === 'merge'
    ? effect.merge.segments.reduce((sum, { start, end }) => sum + end.lsn - start.lsn, 0)
    : effect.chunk.end.lsn - effect.chunk.start.lsn;

function arrived(effect: Sent): ActivityResult {
  const stored = { sha256: noHash, storedBytes: bytesOf(effect), epoch };
  if (effect.kind === 'storeChunk') {
    const { chunkId, start, end, pieceId } = effect.chunk;
    const record: SegmentRecord = {
      ...stored,
      key: `chunk-${chunkId}`,
      roundId: effect.roundId,
      pieceId,
      start,
      end,
    };
    return { kind: 'segmentStored', chunkId, record };
  }
  const { segments } = effect.merge;
  const [first, last] = [segments[0], segments.at(-1)];
  if (first === undefined || last === undefined) throw new Error('nothing is merged');
  return { kind: 'segmentsMerged', by: { ...first, ...stored, key: `${first.key}-merged`, end: last.end } };
}

test.each([200_000, 500_000, 1_000_000, 2_000_000])(
  'a backlog is archived over a link of %i bytes a second at most of that speed',
  bytesPerSecond => {
    const media = new SlowMedia(1_000_000_000, bytesPerSecond);
    media.run(600);
    expect(media.archived).toBeGreaterThan(0.7 * 600 * bytesPerSecond);
    expect(media.timeouts).toBeLessThan(20);
  },
);

test('media that are quick again are given segments of full size side by side', () => {
  const media = new SlowMedia(4_000_000_000, 200_000);
  media.run(300);
  const before = media.archived;
  media.bytesPerSecond = 100_000_000;
  media.run(20);
  expect(media.archived - before).toBeGreaterThan(16 * segmentTargetBytes);
  expect(media.timeouts).toBeLessThan(20);
});

test('fast media get the next segment without waiting for a manifest, which still comes in time', () => {
  const flightMs = 250;
  const media = new SlowMedia(4_000_000_000, (segmentsInFlightMax * segmentTargetBytes * 1_000) / flightMs);
  media.run(5);
  expect(media.sentMax).toBe(segmentsInFlightMax);
  // The first is the claim.
  expect(media.manifestsAt.slice(0, 4)).toEqual([0, 1, 2, 3].map(count => count * batchRefillMs));
});
