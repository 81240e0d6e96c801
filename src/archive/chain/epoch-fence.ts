/**
 * The archive as the arbiter between primaries. The site that creates the next manifest with a claim of a
 * higher role epoch owns the archive, and the older epoch's archiver can write nothing after it (H4, W5).
 * Needs no clock and no LIST. An idle archiver writes nothing, so it is also sent a notice.
 */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { closedScnMarginMs } from '../../base/limits.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { type RoleEpoch, scn } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { ArchiveState, ClaimRecord } from '../../codec/manifest.ts';
import { type ArchiveAccess, ensureFormat, mustHaveKey } from '../archive-format.ts';
import { type ArchiveHead, headOf } from './archive-head.ts';
import { type ChainHead, headEpochOf, ownerOf } from './chain-core.ts';
import { TenantLayout } from '../layout.ts';
import { justReadMs, knownHeadMs, manifestRaceMax } from '../limits.ts';
import { ManifestChain } from './manifest-chain.ts';
import { readableEnd } from './readable-end.ts';
import { RecentHead } from './recent-head.ts';
import { missedEpochs, type OwnHistory, sharedCut } from '../archiver/missed-epochs.ts';
import { QuietMarkers } from '../watermark/quiet-markers.ts';
import { ArchiveReader } from '../restore-reader.ts';
import { completeScn } from '../watermark/core.ts';

export type ClaimOutcome =
  | { readonly kind: 'claimed' }
  /** Another claim of this epoch or a higher one already exists. */
  | { readonly kind: 'lost'; readonly to: ClaimRecord };

interface FenceOptions extends ArchiveAccess {
  readonly recent?: RecentHead;
  /** Throws if the storage is missing. It is called when the chain looks empty. */
  readonly mustBeMounted?: () => Promise<void>;
  /** Takes the work that follows a claim, for a caller that keeps the store open and need not wait for it. */
  readonly inBackground?: (work: Promise<unknown>) => void;
}

export class EpochFence {
  readonly #options: FenceOptions;
  readonly #chain: ManifestChain;
  readonly #markers: QuietMarkers;
  readonly #nonce: string;
  readonly #recent: RecentHead;

  constructor(options: FenceOptions) {
    this.#recent = options.recent ?? new RecentHead(options.clock);
    this.#options = options;
    this.#markers = new QuietMarkers(options.store, options.tenant.incarnation);
    this.#nonce = options.random.uuid();
    this.#chain = new ManifestChain(
      options.store,
      new TenantLayout(options.tenant.incarnation),
      options.tenant,
    );
  }

  /** Reads the head, unless one is known that was current less than `ageMsMax` ago. */
  async head(ageMsMax = 0): Promise<ArchiveHead> {
    const { store, tenant } = this.#options;
    return headOf(tenant, (this.#recent.within(store, ageMsMax) ?? (await this.#read())).state);
  }

  /** For a chain that `head` cannot fold. It has only the newest epoch and log (`readable-end.ts`). */
  async readableEnd(): Promise<ArchiveHead> {
    return headOf(this.#options.tenant, (await readableEnd(this.#chain)).state);
  }

  /** Reads the head after a seal, with writes stopped. A busy primary writes about one manifest a second. */
  async sealedHead(): Promise<ArchiveHead> {
    const { state } = await this.#read(Math.ceil(this.#recent.ageMs / 1_000));
    return headOf(this.#options.tenant, state);
  }

  /** Only a write proves that a cached head is the newest, so a claim that would write nothing rereads it. */
  async #headBelow(epoch: RoleEpoch): Promise<ChainHead> {
    const known = this.#recent.within(this.#options.store, justReadMs);
    const isUsable = known !== null && headEpochOf(known.state) < epoch && (await this.#chain.holds(known));
    return isUsable ? known : this.#read();
  }

  async #read(expected = 0): Promise<ChainHead> {
    const { store, mustBeMounted } = this.#options;
    const head = await this.#chain.reload(this.#recent.within(store, knownHeadMs), expected);
    this.#recent.note(store, head);
    if (head.state.number === 0) await mustBeMounted?.();
    return head;
  }

  /**
   * Makes the archive `epoch`'s. The same claim again (same epoch, site and operation) is `claimed`. `cut` is
   * the end of the log that the new primary takes over; archived log above it belongs to no history.
   * Throws OBS_ARCHIVE_OUTCOME_UNKNOWN (call again: it reads back), OBS_ARCHIVE_UNAVAILABLE,
   * OBS_ARCHIVE_DIVERGED (the cut is not on the archived history).
   */
  async claimEpoch(claim: {
    readonly epoch: RoleEpoch;
    readonly operationId: string;
    readonly cut?: LogPosition | null;
    /** The epoch's new owner, if not this site: a sealed primary grants an epoch, a standby hands it back. */
    readonly siteId?: string;
    /** Throws OBS_ARCHIVE_NO_TENANT instead of starting a chain: an empty location may be a missing mount. */
    readonly mustExist?: boolean;
    /** The epoch has written no log yet, so the archive's record of the preceding idle time stays valid. */
    readonly precedesWrites?: boolean;
    /** The claim fails unless its notices are stored, because a cold primary may learn of it no other way. */
    readonly mustNotify?: boolean;
  }): Promise<ClaimOutcome> {
    const { store, tenant, clock, inBackground, siteId: ownSite } = this.#options;
    const siteId = claim.siteId ?? ownSite;
    const notify = (): Promise<boolean> =>
      claim.mustNotify === true ? this.#markers.announceClaim(claim.epoch) : this.announce(claim.epoch);
    let [head] = await Promise.all([this.#headBelow(claim.epoch), mustHaveKey(store, tenant.incarnation)]);
    if (claim.mustExist === true && head.state.number === 0)
      throw new ObError('OBS_ARCHIVE_NO_TENANT', { dest: store.name, wanted: tenant.name });
    if (head.state.number === 0) {
      await ensureFormat(store, tenant);
      head = { ...head, keptFrom: 1 };
    }
    for (let attempt = 0; attempt < manifestRaceMax; attempt += 1) {
      const { state } = head;
      const owner = ownerOf(state);
      const mine = state.epochs.find(({ epoch }) => epoch === claim.epoch);
      if (owner !== null && owner.epoch >= claim.epoch) {
        const same = mine?.siteId === siteId && mine.operationId === claim.operationId;
        if (!same || owner !== mine) return { kind: 'lost', to: claimOf(owner) };
        await notify();
        return { kind: 'claimed' };
      }
      const cut = claim.cut ?? null;
      const { epoch, operationId } = claim;
      const next = await this.#chain.append(head, {
        epoch,
        siteId,
        nonce: this.#nonce,
        wall: clock.wall(),
        records: [{ kind: 'claim', epoch, siteId, operationId, cut }],
      });
      if (next !== 'lost') {
        this.#recent.note(store, next);
        // An archiver that is sealed, or whose own site hands the epoch on, was not idle at its end.
        const isHandedOn = claim.precedesWrites === true && owner?.siteId === ownSite && siteId !== ownSite;
        const notices = isHandedOn || (owner?.sealed ?? null) !== null ? Promise.resolve(false) : notify();
        if (claim.mustNotify === true) await notices;
        const following = this.#afterClaim(state, epoch, claim.precedesWrites === true ? cut : null, notices);
        if (inBackground === undefined) await following;
        else inBackground(following);
        return { kind: 'claimed' };
      }
      head = await this.#chain.load(head);
    }
    throw new ObError('OBS_ARCHIVE_UNAVAILABLE', {
      dest: store.name,
      why: `lost ${manifestRaceMax} races for the next manifest`,
    });
  }

  /**
   * Claims for the sites that opened them the epochs that the archive has to hear of before `next`, so that
   * log which a failover left behind is cut off where it was left. True when there were any. `known` is a
   * head that the caller has just read. Throws what `claimEpoch` throws.
   */
  async claimMissed(
    history: OwnHistory,
    next: { readonly epoch: RoleEpoch; readonly cut: LogPosition | null },
    known?: ArchiveHead,
  ): Promise<boolean> {
    const { store, tenant, clock } = this.#options;
    const reader = new ArchiveReader({ store, clock, identity: tenant });
    const missed = await missedEpochs(reader, known ?? (await this.head(justReadMs)), history, next);
    for (const { epoch, site: siteId, cut } of missed) {
      const { kind } = await this.claimEpoch({ epoch, siteId, cut, operationId: '' });
      if (kind === 'lost') break;
    }
    return missed.length > 0;
  }

  /** The cut to claim with for a log that ends at `cut`: an earlier one if the archive has another branch. */
  async sharedCut(history: OwnHistory, cut: LogPosition, known?: ArchiveHead): Promise<LogPosition> {
    const { store, tenant, clock } = this.#options;
    const reader = new ArchiveReader({ store, clock, identity: tenant });
    return sharedCut(reader, known ?? (await this.head(justReadMs)), history, cut);
  }

  /**
   * Sends idle archivers a notice of a claim that was made; true if the tenant has markers. After a
   * failure, they find the claim in an audit.
   */
  async announce(epoch: RoleEpoch): Promise<boolean> {
    return (await optional(this.#markers.announceClaim(epoch))) === true;
  }

  /** `cut` is given if the epoch has written nothing yet. It may start writing as soon as this is called. */
  async #afterClaim(
    before: ArchiveState,
    epoch: RoleEpoch,
    cut: LogPosition | null,
    notices: Promise<boolean>,
  ): Promise<void> {
    const idleScnMax = this.#options.clock.wall() - closedScnMarginMs * 1_000;
    // Without the hint readers only search a little longer.
    const hinting = optional(this.#chain.hint(before.number + 1));
    const [, hasMarkers] = await Promise.all([hinting, notices]);
    if (hasMarkers && cut !== null) await optional(this.#keepIdleTime(before, epoch, cut, idleScnMax));
  }

  /** A claim voids the markers of older epochs, and the new primary may never archive here. */
  async #keepIdleTime(
    before: ArchiveState,
    epoch: RoleEpoch,
    cut: LogPosition,
    scnMax: number,
  ): Promise<void> {
    if (before.end === null || !samePosition(before.end, cut)) return;
    const until = scn(Math.min(completeScn(before, await this.#markers.evidence()), scnMax));
    if (until > cut.scn) await this.#markers.write({ epoch, end: cut, scn: until, ticket: null });
  }
}

const optional = <Result>(work: Promise<Result>): Promise<Result | undefined> =>
  work.catch((error: unknown) => {
    if (isSurvivable(error)) return undefined;
    throw error;
  });

const claimOf = ({ epoch, siteId, operationId, cut }: ClaimRecord): ClaimRecord => ({
  epoch,
  siteId,
  operationId,
  cut,
});
