/** Samples the standby's apply lag in the demo, shows it on a terminal, and computes its percentiles. */
import type { LocalCluster } from '../../lab/local-cluster.ts';

const sampleMs = 100;

export class LagWatch {
  readonly #samplesMs: number[] = [];
  readonly #show: (text: string) => void;
  readonly #tenant: string;
  #site: LocalCluster | undefined;
  #timer: NodeJS.Timeout | undefined;
  #busy = false;

  constructor(tenant: string, show: (text: string) => void) {
    this.#tenant = tenant;
    this.#show = show;
  }

  /** Watches this site, which is the standby now; undefined pauses sampling. */
  watch(site: LocalCluster | undefined): void {
    this.#site = site;
    this.#timer ??= setInterval(() => this.#sample(), sampleMs);
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
    this.#site = undefined;
  }

  percentiles(): { p50Ms: number; p99Ms: number } {
    const sorted = this.#samplesMs.toSorted((a, b) => a - b);
    const at = (share: number): number =>
      Math.round((sorted[Math.floor(share * (sorted.length - 1))] ?? 0) * 10) / 10;
    return { p50Ms: at(0.5), p99Ms: at(0.99) };
  }

  #sample(): void {
    const site = this.#site;
    if (site === undefined || this.#busy) return;
    this.#busy = true;
    site
      .call('tenant-show', { name: this.#tenant })
      .then(info => {
        if (info.standby === null || site !== this.#site) return;
        const { seconds, bytes } = info.standby.lag.apply;
        if (seconds === null) return;
        this.#samplesMs.push(seconds * 1000);
        this.#show(`Lag of ${site.name}: ${(seconds * 1000).toFixed(0).padStart(5)} ms, ${bytes} bytes`);
      })
      // The site may have just been killed; skip this sample.
      .catch(() => {})
      .finally(() => {
        this.#busy = false;
      });
  }
}
