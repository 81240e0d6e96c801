/**
 * The faults of the swarm `harsh`: writes that went to the wrong place, reads that fail for a moment or for
 * good, machines that are suspended, wall clocks that are hours behind, and pauses, stalls, slow disks and
 * slow networks that last for many leases. All of them are over when the chaos is: what waits for one could
 * not be told that it ended early.
 */
import { must } from '../../../src/base/assert.ts';
import type { Lsn } from '../../../src/base/scalars.ts';
import {
  blockFileName,
  blockHeaderBytes,
  blockIdOf,
  blockStart,
  positionInBlock,
} from '../../../src/codec/block-header.ts';
import { decodeGroupHeader, isProblem } from '../../../src/codec/clog.ts';
import { pageBytes, sectorBytes } from '../../support/sim/disk.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { GroupNode } from './node.ts';
import { logDirectory } from './platter.ts';
import type { Harsh } from './swarm.ts';
import type { GroupWorld } from './world.ts';

/** Reads of a page that fail before one succeeds. */
const failingReadsMax = 6;
/** Half of the misdirected writes are of a group so near to the end of its log. */
const nearGroups = 4;

export class HarshFaults {
  /** Of reads, those that did fail; of wall clocks, those that a jump left behind true time. */
  readonly counts = {
    misdirects: 0,
    failedReads: 0,
    lostPageReads: 0,
    suspends: 0,
    leadersSuspended: 0,
    longPauses: 0,
    longStalls: 0,
    slowDisks: 0,
    slowNets: 0,
    wallsBehind: 0,
  };
  readonly #world: GroupWorld;
  readonly #options: Harsh;
  readonly #random: SimRandom;

  constructor(world: GroupWorld, options: Harsh, random: SimRandom) {
    this.#world = world;
    this.#options = options;
    this.#random = random;
  }

  begin(): void {
    const { faults } = this.#world;
    const options = this.#options;
    const upTo = (msMax: number, run: (ms: number) => void) => {
      if (msMax > 0) faults.every(this.#random, options.everyMs, () => run(this.#random.between(1, msMax)));
    };
    upTo(options.pauseMsMax, ms => this.#pause(this.#withinChaos(ms)));
    upTo(options.suspendMsMax, ms => this.#suspend(this.#withinChaos(ms)));
    upTo(options.stallMsMax, ms => this.#stall(this.#withinChaos(ms)));
    upTo(options.latencyMsMax, ms => this.#slowDisk(ms));
    upTo(options.delayMsMeanMax, ms => this.#slowNet(ms));
    upTo(options.wallJumpMsMax, ms => this.#jump(ms));
    for (const kind of options.damages)
      faults.every(this.#random, options.everyMs, () =>
        faults.damage((node, path, bit) => {
          if (kind === 'misdirect') this.#misdirect(node, path, bit >> 3);
          else this.#failReads(node, path, bit >> 3, kind === 'lostPage');
        }),
      );
  }

  end(): void {
    const { nodes, net, options } = this.#world;
    for (const { disk } of nodes) disk.latency = options.disk.latencyMs;
    net.faults = { ...net.faults, delayMsMean: options.net.delayMsMean };
  }

  #withinChaos(ms: number): number {
    return Math.max(0, Math.min(ms, this.#world.options.chaosMs - this.#world.loop.now));
  }

  /** The leader is where it hurts. */
  #victim(): GroupNode {
    const leader = this.#world.leader();
    return leader !== undefined && this.#random.chance(1, 2) ? leader : this.#random.pick(this.#world.nodes);
  }

  #pause(ms: number): void {
    const node = this.#victim();
    if (!node.isUp || node.time.isPaused) return;
    this.#world.note(`${node.id} pauses for ${ms}`);
    this.counts.longPauses += 1;
    node.time.pauseFor(ms);
  }

  #suspend(ms: number): void {
    const node = this.#victim();
    if (!node.isUp || node.time.isPaused) return;
    this.#world.note(`${node.id} is suspended for ${ms}`);
    this.counts.suspends += 1;
    if (node === this.#world.leader()) this.counts.leadersSuspended += 1;
    node.suspendFor(ms);
    // Some machines are told the time of day as they wake.
    if (this.#random.chance(1, 2)) node.clockFaults.skewMicros += Math.floor(ms * 1_000);
  }

  #stall(ms: number): void {
    const { id, disk } = this.#victim();
    this.#world.note(`${id} disk stalls for ${ms}`);
    this.counts.longStalls += 1;
    disk.stalledUntil = Math.max(disk.stalledUntil, this.#world.loop.now + ms);
  }

  /** One disk at a time is slow, until another is. */
  #slowDisk(msMax: number): void {
    const { nodes, options } = this.#world;
    const node = this.#victim();
    this.#world.note(`${node.id} disk takes up to ${msMax}`);
    this.counts.slowDisks += 1;
    for (const { disk } of nodes) disk.latency = disk === node.disk ? [0, msMax] : options.disk.latencyMs;
  }

  #slowNet(delayMsMean: number): void {
    const { net } = this.#world;
    this.#world.note(`messages take ${delayMsMean} on average`);
    this.counts.slowNets += 1;
    net.faults = { ...net.faults, delayMsMean };
  }

  #jump(ms: number): void {
    const { id, clockFaults } = this.#victim();
    const micros = this.#random.pick([1_000, -1_000]) * ms;
    this.#world.note(`${id} wall clock jumps by ${micros}`);
    clockFaults.skewMicros += micros;
    if (clockFaults.skewMicros < 0) this.counts.wallsBehind += 1;
  }

  /**
   * The write of a group went to the sector of `at`, and its own place has the zeros from before. The page
   * cache hid that until now: what was acknowledged meanwhile was acknowledged in good faith. A group of
   * which nothing on the disk says that it was durable is in its own place as well: zeros there cannot be
   * told from a write that a crash prevented (docs/start/guarantees.md).
   */
  #misdirect(node: GroupNode, path: string, at: number): void {
    const { disk, platter } = node;
    platter.end();
    if (platter.boundaries.length < 2) return;
    const last = platter.boundaries.length - 1;
    const index = this.#random.between(this.#random.pick([1, Math.max(1, last - nearGroups)]), last);
    const [start, end] = platter.boundaries.slice(index - 1, index + 1);
    if (start === undefined || end === undefined) return;
    const [source, from] = this.#placeOf(start.lsn);
    const bytes = disk.cachedBytes(source)?.slice(from, from + end.lsn - start.lsn);
    if (bytes === undefined) return;
    const to = at - (at % sectorBytes) + (from % sectorBytes);
    const isProven = this.#provenEnd(node) > start.lsn;
    this.#world.note(
      `${node.id} wrote LSN ${start.lsn}..${end.lsn} to ${path} at ${to}${isProven ? '' : ' too'}`,
    );
    if (isProven) this.counts.misdirects += 1;
    if (to < blockHeaderBytes) node.hasRottenHeader = true;
    if (isProven) disk.overwrite(source, from, new Uint8Array(bytes.length));
    disk.overwrite(path, to, bytes);
  }

  /**
   * How far its log was durable, by the word of its meta image, of its last block's name, or of its last
   * group.
   */
  #provenEnd({ disk, platter }: GroupNode): number {
    const { blockBytes } = this.#world.options;
    const { lsn } = must(platter.boundaries.at(-2), 'a last group');
    const [path, at] = this.#placeOf(lsn);
    const bytes = disk.durableBytes(path);
    const header = bytes && decodeGroupHeader(bytes, at, lsn);
    const committed = header === undefined || isProblem(header) ? 0 : header.committedEnd;
    return Math.max(
      platter.meta()?.durableEnd ?? 0,
      blockStart(blockIdOf(lsn, blockBytes), blockBytes),
      committed,
    );
  }

  #placeOf(at: Lsn): [path: string, position: number] {
    const { blockBytes } = this.#world.options;
    return [`${logDirectory}/${blockFileName(blockIdOf(at, blockBytes))}`, positionInBlock(at, blockBytes)];
  }

  #failReads(node: GroupNode, path: string, at: number, isLost: boolean): void {
    const page = Math.floor(at / pageBytes);
    const reads = isLost ? Infinity : this.#random.between(1, failingReadsMax);
    this.#world.note(`${node.id} cannot read page ${page} of ${path}, ${reads} times`);
    if (page * pageBytes < blockHeaderBytes) node.hasRottenHeader = true;
    node.disk.onFailedRead = wasLost => {
      this.counts[wasLost ? 'lostPageReads' : 'failedReads'] += 1;
      // A write of a part of the page fails as well.
      node.hasFailed = true;
    };
    node.disk.failReads(path, page, reads);
  }
}
