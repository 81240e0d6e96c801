/**
 * Stops a lost member that returns after its cluster was recovered without it. Two such members would
 * otherwise form a majority, and accept writes beside the survivor (C8).
 *
 * The refusal of a handshake is not authenticated, so it only prompts the request that decides.
 */
import { addressText } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { clusterCalls } from '../../cluster/calls.ts';
import { toAddress } from '../../rpc/call-table.ts';
import type { NodeAddress, NodeLinks } from '../../rpc/node-links.ts';
import type { DataDirectory } from '../directory/data-directory.ts';

export function watchForReplacement(
  links: NodeLinks,
  directory: DataDirectory,
  onFatal: (error: unknown) => void,
): void {
  clusterCalls.serve(links, { 'cluster.formerNodes': () => directory.cluster?.formerNodes ?? [] });
  const check = async ({ id, address }: NodeAddress): Promise<void> => {
    try {
      const former = await clusterCalls.ask(
        toAddress(links, addressText(address)),
        'cluster.formerNodes',
        {},
      );
      if (!former.includes(id)) return;
    } catch (error) {
      // The next refused connection repeats the request.
      if (isObError(error)) return;
      throw error;
    }
    await directory.markReplaced(addressText(address));
    throw new ObError('OBS_CLUSTER_REPLACED', { path: directory.path, address: addressText(address) });
  };
  links.onOtherNode(expected => void check(expected).catch(onFatal));
}
