/**
 * A network restore source as the puller sees it: a list of addresses to try, with one login each.
 *
 * An address stands for its whole site: a node that is not the tenant's leader redirects to the leader, and a
 * dead node is bypassed using the node list that the site last reported. That list and the primary's archive
 * location are refreshed while the source is followed, because they may be unobtainable once the connection
 * is lost.
 *
 * A site that recovers refuses most logins. So after a failure the next ones go through the tunnel, where
 * a refusal costs no TLS handshake.
 */
import { addressText, type NetAddress } from '../base/address.ts';
import { must } from '../base/assert.ts';
import { isObError } from '../base/errors.ts';
import type { RoleEpoch } from '../base/scalars.ts';
import type { PeerDescription } from '../codec/peer-message.ts';
import type { Timer } from '../platform/clock.ts';
import { siteAddressAskMs } from './limits.ts';
import { connectLeader, type LeaderConnectOptions } from './network/leader-connect.ts';
import type { PeerConnection } from './network/peer-connection.ts';
import type { NetworkSource } from './puller.ts';
import { joinAddresses, parseSiteAddress } from './site-address.ts';

export interface NetworkSourceOptions extends Omit<LeaderConnectOptions, 'knownEpoch'> {
  /** The nodes that the site reported earlier, if any. */
  readonly told?: readonly NetAddress[];
  /** Called whenever the site reports its nodes and the primary's archive location. */
  readonly onTold?: (nodes: readonly NetAddress[], archive: string | null, site: string) => void;
}

export class PeerNetworkSource implements NetworkSource {
  readonly name: string;
  readonly addresses: number;
  readonly #options: NetworkSourceOptions;
  /** The nodes of the site, as its leader last reported them. */
  #told: readonly NetAddress[];
  #hasFailed = false;

  constructor(options: NetworkSourceOptions) {
    this.#options = options;
    this.#told = options.told ?? [];
    this.addresses = options.addresses.length;
    this.name = `${options.tenant} at ${options.addresses.map(addressText).join(';')}`;
  }

  async connect(address: number, knownEpoch: RoleEpoch): Promise<PeerConnection> {
    const named = must(this.#options.addresses[address], 'an address of the restore source');
    const { tunnelTo, ...options } = this.#options;
    const isRetry = this.#hasFailed;
    this.#hasFailed = true;
    const connection = await connectLeader({
      ...options,
      ...(isRetry && tunnelTo && { tunnelTo, carriesLog: true }),
      addresses: joinAddresses([named], this.#told),
      knownEpoch,
    });
    this.#hasFailed = false;
    this.#learn(connection.peer);
    this.#keepLearning(connection);
    return connection;
  }

  #learn({ address, archive, site }: PeerDescription): void {
    this.#told = parseSiteAddress(address ?? '') ?? [];
    this.#options.onTold?.(this.#told, archive ?? null, site);
  }

  /** A quiet source is not polled. It wakes if its description changes, and sends it before going quiet. */
  #keepLearning(connection: PeerConnection): void {
    let timer: Timer | null = null;
    const askLater = (): void => {
      timer?.cancel();
      timer = this.#options.clock.after(siteAddressAskMs, () => {
        if (connection.open && !connection.isQuiet) void this.#ask(connection).then(askLater);
      });
    };
    askLater();
    connection.onDescribed(peer => this.#learn(peer));
    connection.onQuietChange(peer => (peer === null ? askLater() : this.#learn(peer)));
  }

  async #ask(connection: PeerConnection): Promise<void> {
    try {
      this.#learn(await connection.describe());
    } catch (error) {
      // The previous description stays valid.
      if (!isObError(error)) throw error;
    }
  }
}
