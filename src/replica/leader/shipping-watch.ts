/**
 * Notices when a leader's archive or one of its standbys lags behind the log. The followers then elect this
 * tenant before the idle ones if the leader is lost. It has no timer while everything is shipped.
 */
import type { Lsn } from '../../base/scalars.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { shippingWaitMs } from '../limits.ts';

export interface ShippingWatchOptions {
  readonly clock: Clock;
  readonly log: Pick<LogStream, 'state' | 'onCommitted'>;
  /** How far the archive and each standby have the log. */
  readonly shipped: () => readonly Lsn[];
  readonly onChange: () => void;
}

export class ShippingWatch {
  /** Log that was committed `shippingWaitMs` ago is still not shipped. */
  isBehind = false;
  readonly #options: ShippingWatchOptions;
  readonly #unsubscribe: () => void;
  #timer: Timer | null = null;

  constructor(options: ShippingWatchOptions) {
    this.#options = options;
    this.#unsubscribe = options.log.onCommitted(end => this.#checkLater(end.lsn));
    this.#checkLater(options.log.state().end.lsn);
  }

  close(): void {
    this.#unsubscribe();
    this.#timer?.cancel();
  }

  #checkLater(end: Lsn): void {
    this.#timer ??= this.#options.clock.after(shippingWaitMs, () => this.#check(end));
  }

  #check(due: Lsn): void {
    const { log, shipped, onChange } = this.#options;
    const wasBehind = this.isBehind;
    const end = log.state().end.lsn;
    this.#timer = null;
    this.isBehind = shipped().some(at => at < Math.min(due, end));
    if (this.isBehind || end > due) this.#checkLater(end);
    if (this.isBehind !== wasBehind) onChange();
  }
}
