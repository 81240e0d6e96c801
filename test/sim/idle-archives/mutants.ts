/** Mistakes in how an archive vouches for idle tenants. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { QuietPeriod } from '../../../src/archive/archiver/quiet-period.ts';
import { ManifestChain } from '../../../src/archive/chain/manifest-chain.ts';
import { ArchiveReader } from '../../../src/archive/restore-reader.ts';
import { type QuietEvidence, TicketBook } from '../../../src/archive/watermark/core.ts';
import { QuietMarkers } from '../../../src/archive/watermark/quiet-markers.ts';
import type { Mutant } from '../mutation.ts';
import { type Patch, together, wrap } from '../patch.ts';

type Head = Awaited<ReturnType<ArchiveReader['head']>>;

/** Inside `completeHead`: what the chain said just before. */
const earlierHead = new AsyncLocalStorage<Head>();

const readsChainFirst = wrap(
  ArchiveReader.prototype,
  it => it.completeHead,
  async function (real) {
    return earlierHead.run(await this.head(), real);
  },
);

const misreadsEvidence = (change: (evidence: QuietEvidence, head: Head) => Partial<QuietEvidence>): Patch =>
  together(
    readsChainFirst,
    wrap(
      QuietMarkers.prototype,
      it => it.evidence,
      async real => {
        const head = earlierHead.getStore();
        return (await real()).map(evidence => ({ ...evidence, ...(head && change(evidence, head)) }));
      },
    ),
  );

const skipsReload = (isSkipped: () => boolean): Patch =>
  wrap(
    ManifestChain.prototype,
    it => it.reload,
    async (real, known) => (isSkipped() && known !== null ? known : real(known)),
  );

let hasJustMarked = false;

/** By ticket: its last closed SCN, and whether that was the same as the one before. */
const renewals = new WeakMap<
  TicketBook,
  Map<number, { readonly closedScn: number; readonly isStill: boolean }>
>();

const mutants: readonly Mutant[] = [
  {
    mistake: 'a reader believes a marker of a fenced epoch',
    patches: [misreadsEvidence(({ marker }, { epoch }) => ({ marker: { ...marker, epoch } }))],
    caughtBy: /^H6:/,
    seed: 3,
  },
  {
    mistake: 'a reader believes a marker of another log end',
    patches: [misreadsEvidence(({ marker }, { end }) => ({ marker: { ...marker, end: end ?? marker.end } }))],
    caughtBy: /^H6:/,
    seed: 33,
  },
  {
    mistake: 'a reader applies the watermark to a closed ticket',
    patches: [
      misreadsEvidence(({ watermark }) => ({
        watermark: watermark && { ...watermark, open: [0, Infinity] },
      })),
    ],
    caughtBy: /^H6:/,
    seed: 315,
  },
  {
    mistake: 'a reader reads the chain before the watermark',
    patches: [readsChainFirst, skipsReload(() => earlierHead.getStore() !== undefined)],
    caughtBy: /^H6:/,
    seed: 11,
  },
  {
    mistake: 'a claim sends no notice to idle archivers',
    patches: [
      wrap(
        QuietMarkers.prototype,
        it => it.announceClaim,
        async function () {
          return (await this.evidence()).length > 0;
        },
      ),
    ],
    caughtBy: /^H[67]:/,
    seed: 25,
  },
  {
    mistake: 'an archiver does not read the chain after it stored a marker',
    patches: [
      wrap(
        QuietPeriod.prototype,
        it => it.begin,
        async real => (hasJustMarked = await real()),
      ),
      skipsReload(() => {
        const isSkipped = hasJustMarked;
        hasJustMarked = false;
        return isSkipped;
      }),
    ],
    caughtBy: /^H[67]:/,
    seed: 30,
  },
  {
    mistake: 'a deposed leader stays in the watermark',
    patches: [
      wrap(
        TicketBook.prototype,
        it => it.renew,
        function (real, ticket, closedScn) {
          const known = renewals.get(this) ?? new Map();
          renewals.set(
            this,
            known.set(ticket, { closedScn, isStill: known.get(ticket)?.closedScn === closedScn }),
          );
          real(ticket, closedScn);
        },
      ),
      wrap(
        TicketBook.prototype,
        it => it.close,
        function (real, ticket) {
          if (renewals.get(this)?.get(ticket)?.isStill !== true) real(ticket);
        },
      ),
    ],
    caughtBy: /^G9:/,
    seed: 25,
  },
];

export const idleArchiveMutants = mutants.map(mutant => ({ ...mutant, seedsMax: 200 }));
