/** Tracks for how long an archiver's log has stood still, and whether the archiver is quiet. Pure. */
import { type MonoMs, monoMs } from '../../base/scalars.ts';
import { shortQuietMs, slowQuietMs } from '../limits.ts';
import type { ArchiverSettings } from './language.ts';

export class Quiescence {
  readonly #settings: ArchiverSettings;
  #stillSince = monoMs(0);
  #movedAt = Number.NEGATIVE_INFINITY;
  /** The last pause of the log was too short to be worth the requests of going quiet. */
  #pausesBriefly = false;
  #isOn = false;

  constructor(settings: ArchiverSettings) {
    this.#settings = settings;
  }

  get #afterMs(): number {
    const { quietMs = Number.POSITIVE_INFINITY, longLagMs } = this.#settings;
    return Math.max(quietMs, longLagMs ?? (this.#pausesBriefly ? slowQuietMs : 0));
  }

  moved(now: MonoMs): void {
    const pauseMs = now - this.#movedAt;
    if (pauseMs >= (this.#settings.quietMs ?? 0)) this.#pausesBriefly = pauseMs < slowQuietMs;
    this.#movedAt = now;
    this.restart(now);
  }

  /** A reader may be waiting for the next marker. */
  hurry(): void {
    this.#pausesBriefly = false;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  isLong(now: MonoMs): boolean {
    return this.#isOn && now - this.#stillSince >= shortQuietMs;
  }

  get dueAt(): MonoMs | null {
    return this.#isOn || !Number.isFinite(this.#afterMs) ? null : monoMs(this.#stillSince + this.#afterMs);
  }

  hasStoodStill(now: MonoMs): boolean {
    return now >= this.#stillSince + this.#afterMs;
  }

  restart(now: MonoMs): void {
    this.#stillSince = now;
  }

  begin(now: MonoMs): boolean {
    if (this.#isOn || !this.hasStoodStill(now)) return false;
    this.#isOn = true;
    return true;
  }

  end(now: MonoMs): void {
    this.#isOn = false;
    this.restart(now);
  }
}
