/**
 * K3: the appends to a key have one order. Every list that was read, at a leader or at any other replica, is
 * a beginning of it, and no call stands in it before one that had returned when it was made. A call touches
 * one key, so a cycle of dependencies over several keys has one within a key.
 */
import type { ClientCall, ListRead } from '../load.ts';
import { hold, type MakeInvariant } from './invariant.ts';

export const k3: MakeInvariant = world => ({
  atEnd() {
    const { calls, lists } = world.load;
    const machine = world.leader()?.life?.machine;
    // Strong reads rest on leases, and those on clocks.
    const areReadsFresh = !world.options.clock.isOutOfBound;
    for (const key of new Set([...calls, ...lists].map(each => each.key))) {
      const appends = calls.filter(call => call.key === key && call.kind === 'write');
      const reads = lists.filter(read => read.key === key);
      // What is there at the end orders the appends that no client read.
      reads.push({ key, serials: machine?.read(key) ?? [], call: undefined });
      holdOneOrder(appends, reads, areReadsFresh);
    }
  },
});

/** Of the calls of one key. */
export function holdOneOrder(
  appends: readonly ClientCall[],
  reads: readonly ListRead[],
  areReadsFresh: boolean,
): void {
  const longest = reads.toSorted((one, other) => one.serials.length - other.serials.length).at(-1);
  if (longest === undefined) return;
  const { key, serials: order } = longest;
  for (const { serials } of reads) {
    const at = serials.findIndex((serial, index) => serial !== order[index]);
    hold('K3', at < 0, () => `${key} was read with ${serials[at]} at place ${at}, and with ${order[at]}`);
  }
  const unseen = new Map(appends.map(call => [call.value, call]));
  // A read stands between the last append that it shows and the next; appends that nobody saw stand behind
  // all.
  const places = new Map<ClientCall, number>();
  for (const [index, serial] of order.entries()) {
    const call = unseen.get(serial);
    hold('K3', call !== undefined, () => `${key} shows ${serial} more often than it was appended`);
    unseen.delete(serial);
    places.set(call, index + 0.5);
  }
  for (const call of unseen.values()) places.set(call, order.length + 0.5);
  for (const { call, serials } of reads) if (call !== undefined) places.set(call, serials.length);
  /** The call that returned first among those at later positions. */
  let first: ClientCall | undefined;
  const byPlace = Map.groupBy(places.keys(), call => places.get(call) ?? 0);
  for (const [, calls] of [...byPlace].toSorted(([one], [other]) => other - one)) {
    for (const call of calls)
      hold(
        'K3',
        first === undefined || first.returnedAt > call.calledAt || (call.kind === 'read' && !areReadsFresh),
        () => `${JSON.stringify(call)} stands before ${JSON.stringify(first)}, which had returned`,
      );
    for (const call of calls) if (first === undefined || call.returnedAt < first.returnedAt) first = call;
  }
}
