/** What an invariant of the log simulation is, and the facts of one event that it is held against. */
import type { AccessMode, LogPosition } from '../../../../src/base/log-access.ts';
import type { Lsn, Scn } from '../../../../src/base/scalars.ts';
import type { LogEntry } from '../../../../src/codec/entry-assembler.ts';
import type { MachineState } from '../../checksum-machine.ts';
import type { LogSite } from '../site.ts';
import type { TrueEntry } from '../truth.ts';
import type { LogWorld } from '../world.ts';

/** What happened in one event. */
export interface Facts {
  /** Entries acknowledged to clients as committed. */
  readonly acks: { readonly site: LogSite; readonly entry: TrueEntry }[];
  /** Reports that a site's log is committed up to `end`. `missing` describes any part not on disk. */
  readonly commits: { readonly site: LogSite; readonly end: LogPosition; readonly missing?: string }[];
  /** Group boundaries seen on a site's disk. */
  readonly boundaries: { readonly site: LogSite; readonly at: LogPosition }[];
  /** Appends attempted in an access mode that forbids them. */
  readonly probes: { readonly site: LogSite; readonly accessMode: AccessMode; readonly isTaken: boolean }[];
  /** Entries that a crash of the primary removed from the history. */
  readonly cuts: TrueEntry[];
  readonly opened: LogSite[];
  readonly applied: {
    readonly site: LogSite;
    readonly entry: LogEntry;
    readonly before: MachineState;
    readonly after: MachineState;
    /** The entry that the history has at this position. */
    readonly expected: TrueEntry | undefined;
  }[];
  readonly flashbacks: {
    readonly site: LogSite;
    readonly kept: LogPosition;
    readonly target: Scn;
    /** Set if the flashback should have been refused: the database holds everything below this LSN. */
    readonly below?: Lsn;
    /** The position at which the other site's history was truncated. */
    readonly mustBe?: LogPosition;
  }[];
}

export const noFacts = (): Facts => ({
  acks: [],
  commits: [],
  boundaries: [],
  probes: [],
  cuts: [],
  opened: [],
  applied: [],
  flashbacks: [],
});

export interface Invariant {
  /** Checks the effects of the last event. Throws a `Violation` on failure. */
  readonly afterEvent?: () => void;
  /** Checks the state at the end of a run. */
  readonly atEnd?: () => void;
}

/** Called once for each run, so that the invariant may keep state. */
export type MakeInvariant = (world: LogWorld) => Invariant;

/** A broken invariant, by its id. */
class Violation extends Error {
  override readonly name = 'Violation';
  readonly id: string;

  constructor(id: string, what: string) {
    super(`${id}: ${what}`);
    this.id = id;
  }
}

/** Throws unless `condition` holds. */
export function hold(id: string, condition: boolean, what: () => string): asserts condition {
  if (!condition) throw new Violation(id, what());
}
