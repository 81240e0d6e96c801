/**
 * How an archive shows that an idle tenant's log is complete beyond its last entry. Pure.
 *
 * When a log stands still, its archiver takes a ticket from its server's watermark writer, and stores a quiet
 * marker: the log end, the role epoch and the ticket. The writer then renews one watermark for all its
 * tickets: "these logs still ended there as of this SCN". A ticket is closed for good when its log moves, or
 * its archiver stops or is fenced.
 *
 * Maintains H6: no history that the archive knows of has an entry beyond the archived end with an SCN at or
 * below the complete SCN. A marker counts only for the very end and epoch that the chain has, and the chain
 * must be read AFTER the watermark. A fenced or deposed writer, or a store that was put back, can therefore
 * only vouch for too little.
 */
import { type Scn, scn, type WallMicros } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { ArchiveState } from '../../codec/manifest.ts';
import { headEpochOf } from '../chain/chain-core.ts';
import { closedScnStaleMs, watermarkLateMs } from '../limits.ts';
import type { QuietMarker, Ticket, Watermark } from './format.ts';

/** A marker, and the watermark of its ticket's writer if there is one. */
export interface QuietEvidence {
  readonly marker: QuietMarker;
  readonly watermark: Watermark | null;
}

/** The writer's record of its tickets. */
export class TicketBook {
  #next = 0;
  /** The open tickets, in ascending order. */
  readonly #open = new Map<number, Scn>();
  readonly #closed = new Map<number, Scn>();

  /** Every ticket so far is below this number. */
  get issued(): number {
    return this.#next;
  }

  get closed(): ReadonlyMap<number, Scn> {
    return this.#closed;
  }

  issue(closedScn: Scn): number {
    this.#open.set(this.#next, closedScn);
    return this.#next++;
  }

  renew(ticket: number, closedScn: Scn): void {
    const known = this.#open.get(ticket);
    if (known !== undefined && closedScn > known) this.#open.set(ticket, closedScn);
  }

  close(ticket: number): void {
    const known = this.#open.get(ticket);
    if (known === undefined) return;
    this.#open.delete(ticket);
    this.#closed.set(ticket, known);
  }

  /** The tenant's own objects now say as much. */
  forget(ticket: number): void {
    this.#closed.delete(ticket);
  }

  watermark(renewMs: number): Watermark {
    const lowest =
      this.#open.size === 0 ? 0 : [...this.#open.values()].reduce((one, other) => scn(Math.min(one, other)));
    return { scn: scn(lowest), renewMs, open: runLengths(this.#open.keys()), closed: [...this.#closed] };
  }
}

/** `Watermark.open` for these tickets, which ascend. */
export function runLengths(tickets: Iterable<number>): number[] {
  const open: number[] = [];
  let next = 0;
  for (const ticket of tickets) {
    if (open.length > 0 && ticket === next) open.push((open.pop() ?? 0) + 1);
    else open.push(ticket - next, 1);
    next = ticket + 1;
  }
  return open;
}

/** A log whose closed SCN does not follow the clock would hold back the watermark of all others. */
export const followsClock = (closedScn: Scn, now: WallMicros): boolean =>
  now - closedScn < closedScnStaleMs * 1_000;

/** False if the writer seems to be gone, or the clocks differ too much to tell. */
export const isRenewed = (watermark: Watermark, now: WallMicros): boolean =>
  Math.abs(now - watermark.scn) < (watermark.renewMs + watermarkLateMs) * 1_000;

/** Returns a test for the open tickets of a watermark, in logarithmic time. */
export function openTickets({ open }: Watermark): (ticket: number) => boolean {
  let sum = 0;
  const bounds = open.map(length => (sum += length));
  return ticket => {
    let [low, high] = [0, bounds.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((bounds[middle] ?? 0) <= ticket) low = middle + 1;
      else high = middle;
    }
    return low % 2 === 1 && low < bounds.length;
  };
}

/** The newest ticket that is open in a watermark which is still renewed; null if there is none. */
export function renewedTicket(evidence: readonly QuietEvidence[], now: WallMicros): Ticket | null {
  const isLive = ({ marker: { ticket }, watermark }: QuietEvidence): boolean =>
    ticket !== null &&
    watermark !== null &&
    isRenewed(watermark, now) &&
    openTickets(watermark)(ticket.number);
  return evidence.findLast(isLive)?.marker.ticket ?? null;
}

export function describesChain({ epoch, end }: QuietMarker, state: ArchiveState): boolean {
  if (epoch !== headEpochOf(state)) return false;
  return state.end !== null && samePosition(end, state.end);
}

/** The SCN up to which the archive is complete. `state` was read after the evidence. */
export function completeScn(state: ArchiveState, evidence: readonly QuietEvidence[]): Scn {
  const vouched = evidence.filter(({ marker }) => describesChain(marker, state)).map(vouchedScn);
  return scn(Math.max(state.end?.scn ?? 0, ...vouched));
}

function vouchedScn({ marker, watermark }: QuietEvidence): number {
  if (marker.ticket === null || watermark === null) return marker.scn;
  const { number } = marker.ticket;
  if (openTickets(watermark)(number)) return Math.max(marker.scn, watermark.scn);
  return Math.max(marker.scn, watermark.closed.find(([ticket]) => ticket === number)?.[1] ?? 0);
}
