/**
 * What the clients saw, and the checks on it. The tenant holds one append-only list. A write learns its
 * position and a read returns the whole list, so linearizability can be checked directly, without a search.
 */
import type { LossCertificate } from '../../../src/role/row.ts';

export class Violation extends Error {}

export interface Commit {
  readonly id: number;
  /** Positions start at 1. */
  readonly position: number;
  readonly site: string;
  readonly epoch: number;
  /** At or after the end of the commit in the log. */
  readonly lsn: number;
}

/** One site's copy of the tenant, from its creation until it is dropped. */
interface Copy {
  /** The ids that clients have seen, indexed by position - 1. */
  readonly ids: number[];
}

/**
 * Taken when an operation is called: the operation must take effect after everything that had returned by
 * then.
 */
export interface Call {
  readonly copy: Copy;
  readonly length: number;
  readonly commits: number;
}

export class History {
  readonly commits: Commit[] = [];
  reads = 0;
  readonly #copies = new Map<string, Copy>();
  /** Writes that were sent and not refused. */
  readonly #possible = new Set<number>();
  readonly #certificates = new Map<string, { site: string; certificate: LossCertificate }>();
  /** Lost sites that the operator has told another site to disregard. */
  readonly #disowned = new Set<string>();
  #lastId = 0;

  call(site: string): Call {
    const copy = this.#copies.get(site) ?? { ids: [] };
    this.#copies.set(site, copy);
    return { copy, length: copy.ids.length, commits: this.commits.length };
  }

  nextId(): number {
    this.#possible.add(++this.#lastId);
    return this.#lastId;
  }

  refused(id: number): void {
    this.#possible.delete(id);
  }

  committed({ copy, length }: Call, commit: Commit, server: string): void {
    if (commit.position <= length)
      throw new Violation(
        `stale write: ${server} committed row ${commit.position} after its site showed ${length}`,
      );
    see(copy, commit.position, commit.id, server);
    this.commits.push(commit);
  }

  /** `epoch`: the server's, if it was a writable primary when the read was called. */
  read({ copy, length, commits }: Call, ids: readonly number[], server: string, epoch: number | null): void {
    this.reads += 1;
    if (ids.length < length)
      throw new Violation(
        `stale read: ${server} returned ${ids.length} rows after its site showed ${length}`,
      );
    for (const [index, id] of ids.entries()) {
      if (!this.#possible.has(id)) throw new Violation(`refused write: ${server} returned write ${id}`);
      see(copy, index + 1, id, server);
    }
    if (epoch === null) return;
    const earlier = this.commits.slice(0, commits).filter(commit => commit.epoch < epoch);
    this.checkLoss(earlier, ids, server);
  }

  dropped(site: string): void {
    this.#copies.delete(site);
  }

  disowned(site: string): void {
    this.#disowned.add(site);
  }

  certified(site: string, certificate: LossCertificate): void {
    this.#certificates.set(`${site} ${certificate.newEpoch}`, { site, certificate });
  }

  /**
   * Every one of `commits` is in `ids`, or a loss certificate accounts for it. Returns the number that are
   * not in `ids`.
   */
  checkLoss(commits: readonly Commit[], ids: readonly number[], server: string): number {
    const lost = commits.filter(({ id, position }) => ids[position - 1] !== id);
    const certificates = [...this.#certificates.values()];
    for (const commit of lost) {
      if (this.#disowned.has(commit.site)) continue;
      if (certificates.some(each => each.site !== commit.site && cutsOff(each.certificate, commit))) continue;
      throw new Violation(
        `lost commit: ${server} lacks ${JSON.stringify(commit)}, and no certificate says so`,
      );
    }
    for (const { site, certificate } of certificates) {
      const { lostTransactions, oldEpoch, cutLsn } = certificate;
      const { length } = lost.filter(
        each => each.site !== site && each.epoch === oldEpoch && each.lsn > cutLsn,
      );
      if (lostTransactions !== null && length > lostTransactions)
        throw new Violation(`lost commit: ${length} are lost, but ${site} certifies ${lostTransactions}`);
    }
    return lost.length;
  }
}

/** A commit of an epoch that the failover never saw is past its cut, whatever its LSN. */
const cutsOff = ({ oldEpoch, newEpoch, cutLsn }: LossCertificate, { epoch, lsn }: Commit): boolean =>
  epoch <= newEpoch && (lsn > cutLsn || epoch > oldEpoch);

function see({ ids }: Copy, position: number, id: number, server: string): void {
  const known = (ids[position - 1] ??= id);
  if (known !== id)
    throw new Violation(
      `forked history: row ${position} is write ${id} at ${server}, but was write ${known}`,
    );
}
