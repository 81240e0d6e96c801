/**
 * Writers extend and prune one chain. Each may pause before any request while the others go on, their writes
 * may arrive late, and the listings of most show nothing. Checks H8.
 */
import type { ChainHead } from '../../../src/archive/chain/chain-core.ts';
import { emptyChain, ManifestChain } from '../../../src/archive/chain/manifest-chain.ts';
import { keptAfterPurge } from '../../../src/archive/chain/pruning-core.ts';
import { isManifestKey, TenantLayout } from '../../../src/archive/layout.ts';
import { sha256 } from '../../../src/archive/segment-file.ts';
import { isObError } from '../../../src/base/errors.ts';
import { lsn, roleEpoch } from '../../../src/base/scalars.ts';
import { ArchiveWorld, tenant } from '../archive-scenario.ts';
import { substitute } from '../patch.ts';

const layout = new TenantLayout(tenant.incarnation);
const owner = { epoch: roleEpoch(1), siteId: 'north' };
const claim = { kind: 'claim', ...owner, operationId: 'bootstrap', cut: null } as const;
const manifestsMax = 140;

export class PruningWorld extends ArchiveWorld {
  /** The hash of the first manifest that was stored under each key. */
  readonly #hashes = new Map<string, string>();
  #recreated = 0;

  async run(): Promise<{ recreated: number; left: number }> {
    const put = this.medium.put.bind(this.medium);
    this.medium.put = (key, bytes) => {
      if (this.#hashes.has(key)) this.#recreated += 1;
      else if (isManifestKey(key)) this.#hashes.set(key, sha256(bytes));
      put(key, bytes);
    };
    await this.time.until(Promise.all([0, 0.01, 0.03, 0.05, 0.1].map(pauses => this.#write(pauses))));
    return { recreated: this.#recreated, left: [...this.medium.objects.keys()].filter(isManifestKey).length };
  }

  /** `pauses` is the fraction of reads that follow a long pause. Writes do so five times as often. */
  #chain(pauses: number): ManifestChain {
    const store = this.store('writer');
    store.faults = { refused: 0, answerLost: 0.03, late: 0.03, latencyMsMax: 2 };
    const pause = (share: number) => this.time.pause(this.draw() < share ? this.draw() * 4_000 : 0);
    const pausing = substitute(store, {
      get: key => pause(pauses).then(() => store.get(key)),
      getRange: (...range) => pause(pauses).then(() => store.getRange(...range)),
      put: (key, bytes) => pause(5 * pauses).then(() => store.put(key, bytes)),
      putIfAbsent: (key, bytes) => pause(5 * pauses).then(() => store.putIfAbsent(key, bytes)),
      list: () => Promise.resolve([]),
    });
    return new ManifestChain(pauses === 0 ? store : pausing, layout, tenant);
  }

  async #write(pauses: number): Promise<void> {
    const chain = this.#chain(pauses);
    for (let head = emptyChain; this.#hashes.size < manifestsMax;) {
      await this.time.pause(this.draw() * 400);
      const newest = this.#hashes.size;
      head = await chain.load(this.draw() < 0.8 ? head : null);
      if (head.state.number < newest)
        throw new Error(`H8: ${head.state.number} was taken for the head, after ${newest}`);
      if (newest > 0) this.#mustBeFirst(head);
      await this.#extend(chain, head).catch((error: unknown) => {
        if (!isObError(error, 'OBS_ARCHIVE_OUTCOME_UNKNOWN')) throw error;
      });
    }
  }

  async #extend(chain: ManifestChain, head: ChainHead): Promise<void> {
    const isFirst = head.state.number === 0;
    const from =
      isFirst || this.draw() < 0.5 ? { ...head, fullAt: 0, keptFrom: keptAfterPurge(head, lsn(0)) } : head;
    const draft = {
      ...owner,
      nonce: this.random.uuid(),
      wall: this.time.wall(),
      records: isFirst ? [claim] : [],
    };
    const next = await chain.append(from, draft);
    if (next === 'lost') return;
    this.#mustBeFirst(next);
    await chain.hint(next.state.number);
    await chain.prune(
      next,
      (await chain.prunable(next)).map(number => layout.manifest(number)),
    );
  }

  #mustBeFirst({ state: { number }, hash }: ChainHead): void {
    if (this.#hashes.get(layout.manifest(number)) !== hash)
      throw new Error(`H8: a second manifest ${number} was accepted`);
  }
}
