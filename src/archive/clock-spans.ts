/**
 * Records in an archive the spans of time in which a wrong clock gave the tenant's commits SCNs that are not
 * their times, so that a restore into such a span warns at any site, and however much later.
 */
import { scnAheadMsMax } from '../base/limits.ts';
import { momentText } from '../base/moment.ts';
import type { Scn } from '../base/scalars.ts';
import type { TimeSpan } from '../base/steady-time.ts';
import type { ArchiveState } from '../codec/manifest.ts';
import type { Clock } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { clockSpansPrefix } from './layout.ts';
import { listAll } from './store/listing.ts';

type Archived = Pick<ArchiveState, 'segments' | 'end' | 'wall'>;

const marginMicros = scnAheadMsMax * 1_000;

/** The span of a log that ends in the future. It begins at the last archived SCN that is in the past. */
function spanAhead({ segments }: Archived, endScn: number, now: number): TimeSpan[] {
  if (endScn <= now + marginMicros) return [];
  const from = segments.findLast(({ end }) => end.scn <= now)?.end.scn ?? 0;
  return [{ from, to: endScn + marginMicros }];
}

export class ClockSpans {
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #prefix: string;
  #recorded: TimeSpan[] | undefined;

  constructor(store: ObjectStore, clock: Clock, incarnation: string) {
    this.#store = store;
    this.#clock = clock;
    this.#prefix = clockSpansPrefix(incarnation);
  }

  /** Stores the spans that the archive lacks. While the clock has been right, it makes no request. */
  async record(archived: Archived, endScn: Scn): Promise<void> {
    const corrections = this.#clock.steady?.time().state.corrections ?? [];
    const spans = [
      ...corrections.filter(({ from, to }) => endScn >= from && archived.wall <= to),
      ...spanAhead(archived, endScn, this.#clock.wall()),
    ];
    for (const span of spans) {
      this.#recorded ??= await this.#list();
      if (this.#recorded.some(({ from, to }) => from <= span.from && to > span.to - marginMicros)) continue;
      await this.#store.put(`${this.#prefix}${span.from}-${span.to}`, Buffer.from(JSON.stringify(span)));
      this.#recorded.push(span);
    }
  }

  /** Returns the warning for a restore up to `until`, or null if that SCN is also a time. */
  async warning(archived: Archived, until: Scn): Promise<string | null> {
    const spans = [
      ...(await this.#list()),
      ...(this.#clock.steady?.time().doubtfulSpans ?? []),
      // The writer may have recorded no span, or never have learned that its clock was wrong.
      ...spanAhead(archived, archived.end?.scn ?? 0, Math.min(archived.wall, this.#clock.wall())),
    ];
    const span = spans.find(({ from, to }) => from < until && until <= to);
    if (span === undefined) return null;
    return (
      `a clock was wrong, so SCNs from ${momentText(span.from)} to ${momentText(span.to)} may not be the times ` +
      `of their commits. This copy is exact for SCN ${until}, but may show another time than ${momentText(until)}. ` +
      `Check its data, and search with --until-scn between ${span.from} and ${span.to}`
    );
  }

  async #list(): Promise<TimeSpan[]> {
    return (await listAll(this.#store, this.#prefix)).flatMap(key => {
      const [, from, to] = /\/(\d{1,16})-(\d{1,16})$/.exec(key) ?? [];
      return to === undefined ? [] : { from: Number(from), to: Number(to) };
    });
  }
}
