/**
 * One keep-alive timer for all connections of a process. It pings idle connections, and closes those that
 * have received nothing for too long, whatever their TCP state. Time during which this process was stalled
 * does not count.
 */
import { ObError } from '../base/errors.ts';
import type { MonoMs } from '../base/scalars.ts';
import type { Clock } from '../platform/clock.ts';
import { Periodic } from '../platform/periodic.ts';
import { nodePingMs, nodeSilenceMs } from './limits.ts';
import type { NodeChannel } from './node-channel.ts';

export class ChannelWatch {
  readonly #clock: Clock;
  /** How long each channel has been silent. */
  readonly #silentMs = new Map<NodeChannel, number>();
  readonly #checks: Periodic;
  #lookedAt: MonoMs;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#checks = new Periodic(clock, nodePingMs, () => this.#look());
    this.#lookedAt = clock.now();
  }

  /** Channels that are open, those in their handshake included. */
  get size(): number {
    for (const channel of this.#silentMs.keys()) if (!channel.open) this.#silentMs.delete(channel);
    return this.#silentMs.size;
  }

  /** Watches the channel until it closes. */
  add(channel: NodeChannel): void {
    if (this.#silentMs.size === 0) this.#lookedAt = this.#clock.now();
    this.#silentMs.set(channel, 0);
    this.#checks.start();
  }

  /** True if a keep-alive is overdue. It can come two intervals after the last message. */
  isSilent(channel: NodeChannel): boolean {
    return (this.#silentMs.get(channel) ?? 0) > 1.5 * nodePingMs;
  }

  closeAll(why: string): void {
    this.#checks.stop();
    const channels = [...this.#silentMs.keys()];
    this.#silentMs.clear();
    for (const channel of channels)
      channel.close(new ObError('OBS_NODE_CLOSED', { node: channel.remoteAddress, why }));
  }

  #look(): void {
    const now = this.#clock.now();
    const passedMs = Math.min(now - this.#lookedAt, nodePingMs);
    this.#lookedAt = now;
    for (const [channel, before] of this.#silentMs) {
      if (!channel.open) {
        this.#silentMs.delete(channel);
        continue;
      }
      // A handshake has a time limit of its own.
      if (!channel.sealed) continue;
      const { sent, heard } = channel.activity();
      const silentMs = heard ? 0 : before + passedMs;
      this.#silentMs.set(channel, silentMs);
      if (silentMs >= nodeSilenceMs) {
        channel.close(new ObError('OBS_NODE_SILENT', { node: channel.remoteAddress, silentMs }));
      } else if (!sent) {
        channel.send({ kind: 'ping' });
      }
    }
    if (this.#silentMs.size === 0) this.#checks.stop();
  }
}
