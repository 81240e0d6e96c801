/**
 * The lag of each tenant over the last 24 hours, in rings of fixed size at three resolutions (12 KiB per
 * tenant). A step keeps the largest lag that was seen in it, so a short peak survives downsampling. Pure: the
 * caller passes the time.
 */
import { z } from 'zod';
import {
  type HistoryRange,
  type LagChart,
  type LagSeries,
  type Lags,
  lagSeries,
} from '../../api/status/overview-types.ts';
import { sampleMsWithoutViewers } from '../limits.ts';

interface Ring {
  readonly stepMs: number;
  readonly steps: number;
  /** The ring's first step in a tenant's array. */
  readonly offset: number;
}

const rings: Readonly<Record<HistoryRange, Ring>> = {
  '5m': { stepMs: 2_000, steps: 150, offset: 0 },
  '1h': { stepMs: 20_000, steps: 180, offset: 150 },
  '24h': { stepMs: 300_000, steps: 288, offset: 330 },
};
/** Data that was at risk for this long counts as an incident. */
const incidentSeconds = 10;
const allRings = Object.values(rings);
const valuesPerTenant = (rings['24h'].offset + rings['24h'].steps) * lagSeries.length;

/** The first line of an encoded history. Each tenant's values follow as 32-bit floats; NaN means unknown. */
const header = z.object({ version: z.literal(1), time: z.number(), tenants: z.array(z.string()) });

const indexOf = ({ steps, offset }: Ring, step: number): number =>
  (offset + (step % steps)) * lagSeries.length;

export class LagHistory {
  #tenants = new Map<string, Float32Array>();
  /** The time of the latest sample. */
  #time = 0;

  /**
   * Adds one sample of all tenants. The history of a tenant that is not among them is dropped, and so is that
   * of a cold one, unless it shows an incident.
   */
  record(time: number, samples: ReadonlyMap<string, Lags>, cold?: ReadonlySet<string>): void {
    const before = this.#tenants;
    const next = new Map<string, Float32Array>();
    const holdMs = 2 * sampleMsWithoutViewers(Math.max(before.size, samples.size));
    for (const [tenant, lags] of samples) {
      const known = before.get(tenant);
      if (cold?.has(tenant) === true && (known === undefined || !this.#showsIncident(tenant))) continue;
      const values = known ?? new Float32Array(valuesPerTenant).fill(Number.NaN);
      next.set(tenant, values);
      // A sample stands for the time since the previous one, unless the server was down meanwhile or the
      // clock jumped.
      const isContinuous = known !== undefined && time >= this.#time && time - this.#time <= holdMs;
      const seconds = lagSeries.map(series => lags[series]?.seconds ?? Number.NaN);
      for (const ring of allRings) {
        const last = Math.floor(this.#time / ring.stepMs);
        const now = Math.floor(time / ring.stepMs);
        const low = Math.min(last, now);
        const high = Math.max(last, now);
        for (let step = Math.max(low + 1, high - ring.steps + 1); step <= high; step++) {
          const at = indexOf(ring, step);
          for (let column = 0; column < seconds.length; column++)
            values[at + column] = (isContinuous ? seconds[column] : undefined) ?? Number.NaN;
        }
        keepLargest(values, indexOf(ring, now), seconds);
      }
    }
    this.#tenants = next;
    this.#time = time;
  }

  #showsIncident(tenant: string): boolean {
    return this.#read(tenant, rings['24h'], 'atRisk', 1).some(seconds => (seconds ?? 0) >= incidentSeconds);
  }

  /** The range that ends with the latest sample. */
  chart(tenant: string, range: HistoryRange): LagChart {
    const { stepMs, steps } = rings[range];
    const series = Object.fromEntries(
      lagSeries.map(name => [name, this.#read(tenant, rings[range], name, 1)]),
    );
    const startTime = (Math.floor(this.#time / stepMs) - steps + 1) * stepMs;
    return { startTime, stepMs, series: series as Record<LagSeries, (number | null)[]> };
  }

  /** The data at risk over the last five minutes, in 30 steps. */
  trend(tenant: string): (number | null)[] {
    return this.#read(tenant, rings['5m'], 'atRisk', 5);
  }

  /** Seconds to the millisecond, each the largest of `merged` steps. */
  #read(tenant: string, ring: Ring, series: LagSeries, merged: number): (number | null)[] {
    const values = this.#tenants.get(tenant);
    const column = lagSeries.indexOf(series);
    const first = Math.floor(this.#time / ring.stepMs) + 1;
    const points: (number | null)[] = [];
    for (let start = first; start < first + ring.steps; start += merged) {
      let largest = -1;
      for (let step = start; step < start + merged; step++) {
        const value = values?.[indexOf(ring, step) + column] ?? Number.NaN;
        if (value > largest) largest = value;
      }
      points.push(largest < 0 ? null : Math.round(largest * 1_000) / 1_000);
    }
    return points;
  }

  encode(): Buffer {
    const first: z.infer<typeof header> = {
      version: 1,
      time: this.#time,
      tenants: [...this.#tenants.keys()],
    };
    const arrays = [...this.#tenants.values()].map(({ buffer }) => new Uint8Array(buffer));
    return Buffer.concat([Buffer.from(`${JSON.stringify(first)}\n`), ...arrays]);
  }

  /** Throws if the bytes are not a whole history. */
  static decode(bytes: Buffer): LagHistory {
    const start = bytes.indexOf('\n') + 1;
    const { time, tenants } = header.parse(JSON.parse(bytes.toString('utf8', 0, start)));
    const size = valuesPerTenant * Float32Array.BYTES_PER_ELEMENT;
    if (bytes.length !== start + tenants.length * size)
      throw new RangeError('the lag history has the wrong length');
    const history = new LagHistory();
    history.#time = time;
    tenants.forEach((tenant, index) => {
      const copy = new Uint8Array(bytes.subarray(start + index * size, start + (index + 1) * size));
      history.#tenants.set(tenant, new Float32Array(copy.buffer));
    });
    return history;
  }
}

function keepLargest(values: Float32Array, at: number, seconds: readonly number[]): void {
  seconds.forEach((value, column) => {
    // Also true if the stored value is NaN.
    if (!Number.isNaN(value) && !(value <= (values[at + column] ?? Number.NaN))) values[at + column] = value;
  });
}
