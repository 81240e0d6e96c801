/**
 * Slow links, and the signs of life that reach a standby from site A. They have a monotonic clock of their
 * own, which advances with every probe that times out and every look at the evidence.
 */
import { scn } from '../../../src/base/scalars.ts';
import { siteSignPeriodMs } from '../../../src/role/limits.ts';
import type { ArchiveProgress, ChainHead } from '../../../src/role/ports.ts';
import type { Evidence, Sighting, SignChannel } from '../../../src/role/failover/signs-of-life.ts';
import { peerSilenceMs } from '../../../src/standby/limits.ts';
import type { ModelSite } from './site.ts';

/** A sign arrives at every multiple of `gapMs`, up to `endsAt`. */
interface Signal {
  readonly gapMs: number;
  readonly endsAt: number;
}

const probeMs = 2_000;
export const archivePeriodMs = 13_000;
const lookMs = 100;

export class ModelSignChannels {
  now = 100_000;
  /** Links `a>b` that carry log, but on which a new login takes longer than the probe waits. */
  readonly slow = new Set<string>();
  readonly signals = new Map<SignChannel, Signal>();
  /** The subscription ends with a close, as after a kill, instead of with silence. */
  isReset = false;
  /** How far the primary's clock, and so its SCNs, are from the standby's. */
  skewMs = 0;

  missesProbe(from: ModelSite, to: ModelSite): boolean {
    const isSlow = this.slow.has(`${from.name}>${to.name}`);
    if (isSlow) this.now += probeMs;
    return isSlow;
  }

  begin(): { readonly since: number; readonly announced: null } {
    return { since: this.now, announced: null };
  }

  evidence({ pulling }: ModelSite, site: string | null): Evidence {
    this.now += lookMs;
    const sightings = [...this.signals].flatMap(([channel, signal]): Sighting[] => {
      const heardAt = this.#lastOf(signal);
      if (channel !== 'subscription')
        return channel === 'archive' || site !== 'A'
          ? []
          : [{ channel, heardAt, dueAt: heardAt + siteSignPeriodMs }];
      const isOpen = pulling && !(this.isReset && this.now >= signal.endsAt);
      return isOpen ? [{ channel, heardAt, dueAt: heardAt + peerSilenceMs }] : [];
    });
    const subscription = this.signals.get('subscription');
    const lastMessage = subscription && { at: this.#lastOf(subscription), scn: this.#scnOf(subscription) };
    return { at: this.now, sightings, lastMessage: lastMessage ?? null };
  }

  watermark(): Pick<ChainHead, 'closedScn'> {
    const archive = this.signals.get('archive');
    return archive === undefined ? {} : { closedScn: this.#scnOf(archive) };
  }

  archiveProgress(): ArchiveProgress | null {
    const { closedScn } = this.watermark();
    if (closedScn === undefined) return null;
    return { at: this.now, scn: closedScn, unchangedSince: this.now, periodMs: archivePeriodMs };
  }

  #lastOf({ gapMs, endsAt }: Signal): number {
    return Math.floor(Math.min(this.now, endsAt) / gapMs) * gapMs;
  }

  #scnOf(signal: Signal): ArchiveProgress['scn'] {
    return scn(Math.round((this.#lastOf(signal) + this.skewMs) * 1_000));
  }
}
