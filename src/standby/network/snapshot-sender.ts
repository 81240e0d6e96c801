/**
 * Sends a hot copy of a tenant's database file to a new standby, within the credit that the standby grants.
 * The log from the snapshot's start is held from before the copy begins until the standby's first pull. A
 * standby that stalls loses the hold.
 */
import { compressIfSmaller } from '../../archive/compression.ts';
import { ObError } from '../../base/errors.ts';
import { peerCreditBytesMax } from '../../base/limits.ts';
import type { LogReader } from '../../base/log-access.ts';
import { scn } from '../../base/scalars.ts';
import type { PeerMessageOf } from '../../codec/peer-message.ts';
import type { Clock } from '../../platform/clock.ts';
import { compressedPieceBytesMin, peerChunkBytes, peerSnapshotStillMs } from '../limits.ts';
import type { FollowerRegistry } from './follower-registry.ts';
import type { PeerIdentity, PeerTenant, SnapshotSource } from './peer-tenant.ts';
import type { SessionChannel } from './session-channel.ts';
import type { KnownPages } from './snapshot-delta.ts';

export class SnapshotSender {
  readonly #channel: SessionChannel;
  readonly #id: number;
  readonly #takesZstd: boolean;
  readonly #clock: Clock;
  #creditBytes: number;
  #wake: (() => void) | null = null;
  #closed = false;

  constructor(
    channel: SessionChannel,
    { id, creditBytes, takesZstd = false }: PeerMessageOf<'snapshot'>,
    clock: Clock,
  ) {
    this.#channel = channel;
    this.#id = id;
    this.#takesZstd = takesZstd;
    this.#clock = clock;
    this.#creditBytes = creditBytes;
  }

  addCredit(bytes: number): void {
    this.#creditBytes = Math.min(this.#creditBytes + bytes, peerCreditBytesMax);
    this.#wake?.();
  }

  close(): void {
    this.#closed = true;
    this.#wake?.();
  }

  /** Resolves when everything was passed to the connection, or it closed. Rejects if the snapshot fails. */
  async run(
    tenant: PeerTenant,
    log: LogReader,
    peer: PeerIdentity,
    followers: FollowerRegistry,
    known: KnownPages,
  ): Promise<void> {
    const hold = followers.holdForSnapshot(peer, log, log.state().beginLsn, () =>
      this.#disconnect('the standby has asked for another snapshot'),
    );
    let source: SnapshotSource | undefined;
    try {
      source = await tenant.openSnapshot();
      hold.advance(source.startLsn);
      this.#channel.send({
        kind: 'snapshot-begin',
        id: this.#id,
        start: { lsn: source.startLsn, scn: scn(source.startScn), checksum: source.startChecksum },
        proposalHistory: [...log.state().proposalHistory],
        pageBytes: source.pageBytes,
        startPages: source.startPages,
      });
      while (await this.#mayGoOn()) {
        const piece = await source.next();
        if (this.#closed) return;
        if (piece === undefined) {
          // The first hold may have expired during a long copy.
          followers.holdForSnapshot(peer, log, source.startLsn);
          const { minimumLsn, fileBytes } = source.finish();
          this.#channel.send({ kind: 'snapshot-end', id: this.#id, minimumLsn, fileBytes });
          return;
        }
        for (const { position, bytes } of known.missing(piece, source.pageBytes)) {
          this.#creditBytes -= bytes.length;
          // An empty chunk is sent too, because it reports progress.
          for (let offset = 0; offset === 0 || offset < bytes.length; offset += peerChunkBytes) {
            const part = bytes.subarray(offset, offset + peerChunkBytes);
            const compresses = this.#takesZstd && part.length >= compressedPieceBytesMin;
            const zstd = compresses ? await compressIfSmaller(part) : undefined;
            this.#channel.send({ kind: 'snapshot-piece', position: position + offset, bytes: part, zstd });
          }
        }
      }
    } finally {
      hold.release();
      await source?.close();
    }
  }

  /** Waits for credit; false when the connection is gone. */
  async #mayGoOn(): Promise<boolean> {
    while (!this.#closed && this.#channel.open && this.#creditBytes <= 0) {
      const still = this.#clock.after(peerSnapshotStillMs, () =>
        this.#disconnect(`the standby read no snapshot data for ${peerSnapshotStillMs / 1_000} s`),
      );
      await new Promise<void>(resolve => {
        this.#wake = resolve;
      });
      this.#wake = null;
      still.cancel();
    }
    return !this.#closed && this.#channel.open;
  }

  /** This releases the snapshot's slot, and the log retained for it. */
  #disconnect(why: string): void {
    this.#channel.close(new ObError('OBS_PEER_CLOSED', { address: this.#channel.remoteAddress, why }));
  }
}
