/** Mistakes of logs with one member, for the simulation of two sites. */
import { isObError } from '../../../src/base/errors.ts';
import { metaImageBytesMax } from '../../../src/base/limits.ts';
import { lsn, scn } from '../../../src/base/scalars.ts';
import { chainRange } from '../../../src/codec/checksum.ts';
import {
  decodeGroupHeader,
  encodeGroupHeader,
  groupHeaderBytes,
  isProblem,
} from '../../../src/codec/clog.ts';
import { BlockReader } from '../../../src/logstream/block-reader.ts';
import { BlockStore } from '../../../src/logstream/block-store.ts';
import { LogHolds } from '../../../src/logstream/log-holds.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { MetaFile } from '../../../src/logstream/meta-file.ts';
import { StreamDriver } from '../../../src/logstream/stream-driver.ts';
import { PalfCore } from '../../../src/palf/core.ts';
import { LeaderRequests } from '../../../src/palf/leader-requests.ts';
import { Leadership } from '../../../src/palf/leadership.ts';
import { SlidingWindow } from '../../../src/palf/window.ts';
import type { DiskFile } from '../../../src/platform/disk.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { keepsCommittedEnds, misreportWanted, replica, trackParts } from '../group/mutants/parts.ts';
import type { Mutant } from '../mutation.ts';
import { during, misreport, substitute, wrap } from '../patch.ts';

const lastAppends = new WeakMap<BlockStore, Promise<void>>();

const skipsRewrite = wrap(
  BlockStore.prototype,
  it => it.rewrite,
  async () => {},
);

/** A copy of log in which every whole group after the first has the checksum that its payload needs. */
function withMatchingChecksums(log: Uint8Array, from: number): Uint8Array {
  const bytes = new Uint8Array(log);
  for (let offset = 0, before: number | undefined; ;) {
    const header = decodeGroupHeader(bytes, offset, lsn(from + offset));
    if (isProblem(header)) return bytes;
    const end = offset + groupHeaderBytes + header.payloadBytes;
    if (end > bytes.length) return bytes;
    const payload = bytes.subarray(offset + groupHeaderBytes, end);
    before =
      before === undefined || header.padding
        ? header.checksum
        : chainRange(before, payload, 0, payload.length);
    encodeGroupHeader(bytes.subarray(offset), lsn(from + offset), { ...header, checksum: before });
    offset = end;
  }
}

/** A meta file that gets both copies of an image in one write. */
const writingBothCopies = (file: DiskFile): DiskFile =>
  substitute(file, {
    async writeDurable(position, parts) {
      const copy = Buffer.concat(parts);
      if (position === 0) await file.writeDurable(0, [Buffer.concat([copy], metaImageBytesMax), copy]);
    },
  });

export const logMutants: readonly Mutant[] = [
  {
    mistake: 'a log acknowledges before the flush',
    patches: [
      wrap(
        BlockStore.prototype,
        it => it.append,
        async function (real, ...rest) {
          await lastAppends.get(this);
          lastAppends.set(
            this,
            real(...rest).catch(() => {}),
          );
        },
      ),
    ],
    caughtBy: /^L[48]:/,
    seed: 1,
  },
  {
    mistake: 'a log is truncated below what the database holds',
    patches: [
      during(
        LeaderRequests.prototype,
        it => it.flashback,
        misreportWanted(() => ({ checkpointLsn: lsn(0) })),
      ),
      during(
        LogStream.prototype,
        it => it.flashback,
        misreport(
          StreamDriver.prototype,
          it => it.view,
          view => ({ ...view, base: { ...view.base, scn: scn(0) } }),
        ),
      ),
    ],
    caughtBy: /^L[27]:/,
    seed: 10,
  },
  {
    mistake: 'a log takes entries in RAW_WRITE',
    patches: [
      during(
        LeaderRequests.prototype,
        it => it.propose,
        misreport(
          Leadership.prototype,
          it => it.agreed,
          record =>
            record.accessMode === 'RAW_WRITE' ? { ...record, accessMode: 'APPEND' as const } : record,
        ),
      ),
    ],
    caughtBy: /^M1:|diverged/,
    seed: 1,
  },
  {
    mistake: 'a log accepts a torn tail',
    patches: [
      wrap(
        BlockStore.prototype,
        it => it.read,
        async (real, from, length) => withMatchingChecksums(await real(from, length), from),
      ),
    ],
    caughtBy: /^(L[146]|D[13]):|without its beginning|malformed|damaged|cannot read/,
    seed: 387,
  },
  {
    mistake: 'a log takes damage for its end',
    patches: [
      wrap(
        LogStream,
        it => it.open,
        (real, options) =>
          real(options).catch(async (error: unknown) => {
            if (!isObError(error, 'OBS_LOG_CORRUPT')) throw error;
            const store = new BlockStore({
              ...options,
              blockBytes: options.limits.blockBytes,
              logger: silentLogger,
            });
            await store.truncate({ lsn: lsn(Number(error.details['lsn'])), scn: scn(0), checksum: 0 });
            return real(options);
          }),
      ),
    ],
    caughtBy: /^(L[58]|D1):/,
    seed: 134,
  },
  {
    mistake: 'an access mode acts before it is durable',
    patches: [
      wrap(
        PalfCore.prototype,
        it => it.view,
        real => {
          const view = real();
          const governing = replica().config;
          const { accessMode, modeVersion, sealed } = governing;
          return { ...view, governing, accessMode, modeVersion, sealed };
        },
      ),
      wrap(
        PalfCore.prototype,
        it => it.outline,
        real => ({ ...real(), record: replica().config }),
      ),
      trackParts,
    ],
    caughtBy: /^M2:/,
    seed: 88,
  },
  {
    mistake: 'a log is recycled above its base',
    patches: [
      wrap(
        LogHolds.prototype,
        it => it.lowest,
        () => lsn(Number.MAX_SAFE_INTEGER),
      ),
    ],
    caughtBy: /^L7:|recycled/,
    seed: 4,
  },
  {
    mistake: 'a flashback keeps the padding of the truncated history',
    patches: [
      wrap(
        BlockReader.prototype,
        it => it.cutPosition,
        (real, to, from, end) => real(to, from, end, end),
      ),
    ],
    caughtBy: /^L[12]:|diverged/,
    seed: 11,
  },
  {
    mistake: 'a flashback that must truncate searches only the last group',
    patches: [
      wrap(
        BlockReader.prototype,
        it => it.cutPosition,
        async function (real, to, from, end, kept) {
          if (end <= from.lsn) return real(to, from, end, kept);
          const last = await this.read(lsn(end - 1), 1, end);
          return isProblem(last) ? last : real(to, last.start, end, kept);
        },
      ),
    ],
    caughtBy: /^(M3|L2):/,
    seed: 1,
  },
  {
    mistake: 'recovery forgets a truncation that a crash interrupted',
    patches: [
      wrap(
        MetaFile.prototype,
        it => it.read,
        async real => {
          const found = await real();
          return found.kind === 'found' ? { ...found, image: { ...found.image, truncateTo: null } } : found;
        },
      ),
    ],
    caughtBy: /^(M3|L1|D1):|is damaged/,
    seed: 2_336,
  },
  {
    mistake: 'recovery trusts the page cache after a killed process',
    patches: [
      wrap(
        BlockStore.prototype,
        it => it.sync,
        async () => {},
      ),
      skipsRewrite,
    ],
    caughtBy: /^L[458]:/,
    seed: 14,
  },
  {
    mistake: 'recovery trusts a sync after a write that failed',
    patches: [skipsRewrite],
    caughtBy: /^L[458]:/,
    seed: 53,
  },
  {
    mistake: 'raw groups keep another site’s committed end',
    patches: [
      wrap(
        SlidingWindow.prototype,
        it => it.adopt,
        function (_, groups) {
          this.receive(
            groups.map(({ start, end, header, bytes }) => ({
              start,
              end,
              proposalId: header.proposalId,
              bytes: bytes.slice(),
            })),
          );
        },
      ),
      keepsCommittedEnds,
    ],
    caughtBy: /is damaged/,
    seed: 387,
  },
  {
    mistake: 'a log forgets the eras of a snapshot’s source',
    patches: [
      wrap(
        LogStream,
        it => it.open,
        (real, options) => real({ ...options, initialHistory: [] }),
      ),
    ],
    caughtBy: /diverged/,
    seed: 560,
  },
  {
    mistake: 'both copies of the meta image are overwritten at once',
    patches: [
      wrap(
        LogStream,
        it => it.open,
        (real, { disk, ...options }) => {
          const open: typeof disk.open = async (path, ...rest) => {
            const file = await disk.open(path, ...rest);
            return path.endsWith('/meta') ? writingBothCopies(file) : file;
          };
          return real({ ...options, disk: substitute(disk, { open }) });
        },
      ),
    ],
    caughtBy: /^M2:|meta image/,
    seed: 60,
  },
];
