/** The workers' recordings by minute. The supervisor holds them, so they outlast worker restarts. */
import { loadMinutesMax, trafficMinutesMax } from '../api/proxy/fleet-operations.ts';
import { addLoad, type LoadPoint, mergeTraffic, noLoad, type Traffic } from '../api/proxy/proxy-traffic.ts';
import type { Clock } from '../platform/clock.ts';
import type { Recording } from './traffic-recorder.ts';

const minuteMs = 60_000;

export class TrafficHistory {
  readonly #clock: Clock;
  readonly #startedAt: number;
  /** Both maps are keyed by the start of the minute. */
  readonly #load = new Map<number, Omit<LoadPoint, 'seconds'>>();
  readonly #traffic = new Map<number, Traffic>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAt = this.#now();
  }

  /** `sessions`: of all workers. */
  add({ load, traffic }: Recording, sessions: number): void {
    const time = Math.floor(this.#now() / minuteMs) * minuteMs;
    const point = this.#load.get(time) ?? { ...noLoad(), sessions };
    this.#load.set(time, { ...addLoad(point, load), time, sessions: Math.max(point.sessions, sessions) });
    forgetOldest(this.#load, loadMinutesMax);
    if (traffic.digests.length + traffic.reasons.length === 0) return;
    this.#traffic.set(time, mergeTraffic([this.#traffic.get(time) ?? [], traffic].flat()));
    forgetOldest(this.#traffic, trafficMinutesMax);
  }

  load(minutes: number): LoadPoint[] {
    return this.#latest(this.#load, minutes).map(point => {
      const observedMs = Math.min(point.time + minuteMs, this.#now()) - Math.max(point.time, this.#startedAt);
      return { ...point, seconds: Math.max(0, observedMs) / 1_000 };
    });
  }

  traffic(proxy: string, minutes: number, tenant: string | null): Traffic {
    const traffic = mergeTraffic(this.#latest(this.#traffic, minutes), tenant);
    return {
      ...traffic,
      requests: traffic.requests.map(entry => ({ ...entry, proxy })),
      disconnects: traffic.disconnects.map(entry => ({ ...entry, proxy })),
    };
  }

  /** Includes the minute in which the period starts. */
  #latest<Entry>(entries: ReadonlyMap<number, Entry>, minutes: number): Entry[] {
    const after = this.#now() - (minutes + 1) * minuteMs;
    return [...entries].filter(([time]) => time > after).map(([, entry]) => entry);
  }

  #now(): number {
    return this.#clock.wall() / 1_000;
  }
}

function forgetOldest(entries: Map<number, unknown>, minutesMax: number): void {
  const [oldest = 0] = entries.keys();
  if (entries.size > minutesMax + 1) entries.delete(oldest);
}
