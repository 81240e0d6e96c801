/** Judges one tenant by what its clients were told, its role epoch and its loss certificates. */
import assert from 'node:assert/strict';
import type { LossCertificate } from '../../../src/api/tenant-types.ts';
import { Writers } from '../auto-failover/writers.ts';

/**
 * Autocommit statements can share a transaction. A site has two writers of its own, and two through the
 * proxy.
 */
const rowsPerTransactionMax = 4;

/**
 * The times at which acknowledgements passed from one site to the other. Overlapping requests prove no order.
 */
export function handovers(acknowledged: Writers['acknowledged']): Writers['acknowledged'] {
  const chain: Writers['acknowledged'] = [];
  for (const row of acknowledged.filter(({ at }) => at !== 'proxy')) {
    const last = chain.at(-1);
    if (last === undefined || (row.at !== last.at && row.sentMs > last.answeredMs)) chain.push(row);
  }
  return chain.slice(1);
}

/** Whether the certificates count enough lost transactions, and one admits a loss at the time of each row. */
export function areCertified(
  missing: readonly { answeredMs: number }[],
  certificates: readonly LossCertificate[],
): boolean {
  const counted = certificates.reduce((sum, each) => sum + (each.lostTransactions ?? Infinity), 0);
  const isCovered = ({ answeredMs }) => {
    const time = (performance.timeOrigin + answeredMs) * 1_000;
    return certificates.some(
      ({ protection }) => protection?.verdict !== 'certified' || time > protection.asOf,
    );
  };
  return missing.length <= counted * rowsPerTransactionMax && missing.every(isCovered);
}

const timeOf = (ms: number): string => new Date(performance.timeOrigin + ms).toISOString().slice(11, 23);

export class History {
  readonly tenant: string;
  readonly writers: Writers;
  /** Set when a manual failover may have passed a primary that was wholly cut off, without an observer. */
  mayHaveTwoPrimaries = false;
  /** A rewind may remove the rows whose writes overlap one of these periods. */
  readonly rewound: { readonly fromMs: number; toMs: number }[] = [];
  readonly #certificates = new Map<number, LossCertificate>();
  readonly #certifiedLost = new Set<number>();
  #audited = { epoch: 1, atMs: 0 };

  constructor(tenant: string, addressOf: (place: string) => string) {
    this.tenant = tenant;
    this.writers = new Writers(tenant, { thinkMs: 200, addressOf });
  }

  addCertificate(certificate): void {
    if (certificate !== null) this.#certificates.set(certificate.newEpoch, certificate);
  }

  async rowsAt(place: string): Promise<Set<number>> {
    return new Set((await this.writers.query(place, 'SELECT n FROM written')).map(({ n }) => n));
  }

  /**
   * The rows acknowledged before that time that `rows` lacks, apart from those that an earlier audit
   * accounted for.
   */
  missingFrom(rows: ReadonlySet<number>, beforeMs: number) {
    return this.writers.acknowledged.filter(
      ({ n, sentMs, answeredMs }) =>
        answeredMs < beforeMs &&
        !rows.has(n) &&
        !this.rewound.some(({ fromMs, toMs }) => answeredMs > fromMs && sentMs < toMs) &&
        !this.#certifiedLost.has(n),
    );
  }

  assertKept(rows: ReadonlySet<number>, beforeMs: number, what: string): void {
    const missing = this.missingFrom(rows, beforeMs);
    if (missing.length > 0) assert.fail(`${what}, but ${this.#lackText(missing)}`);
  }

  /** Every handover needs a new epoch. Two primaries show as handovers back and forth. */
  assertOnePrimary(epoch: number): void {
    const moves = handovers(this.writers.acknowledged.filter(({ sentMs }) => sentMs > this.#audited.atMs));
    if (this.mayHaveTwoPrimaries || moves.length <= epoch - this.#audited.epoch) return;
    const texts = moves.slice(0, 6).map(({ at, answeredMs }) => `${at} at ${timeOf(answeredMs)}`);
    assert.fail(`two primaries: ${this.tenant} was acknowledged by ${texts.join(', ')}`);
  }

  /** Judges everything since the last audit. The deployment must be healthy. */
  async audit(primary: string, epoch: number): Promise<void> {
    this.assertOnePrimary(epoch);
    const atMs = performance.now();
    const missing = this.missingFrom(await this.rowsAt(primary), atMs);
    const certificates = [...this.#certificates.values()].filter(each => each.newEpoch > this.#audited.epoch);
    if (!areCertified(missing, certificates))
      assert.fail(`lost commit: ${this.#lackText(missing)}; certificates: ${JSON.stringify(certificates)}`);
    for (const { n } of missing) this.#certifiedLost.add(n);
    for (const period of this.rewound) period.toMs = Math.min(period.toMs, atMs);
    this.#audited = { epoch, atMs };
    this.mayHaveTwoPrimaries = false;
  }

  #lackText(missing: Writers['acknowledged']): string {
    const [from, to] = [missing[0], missing.at(-1)].map(({ answeredMs }) => timeOf(answeredMs));
    return `${this.tenant} lacks ${missing.length} rows that were acknowledged from ${from} to ${to}`;
  }
}
