/**
 * Reads entries from a log: verifies groups and joins the parts of split bodies. A body that was never
 * completed (its leader died) is dropped when another entry follows. Used to replay, ship and print log.
 *
 * After a stop, restart from `resume`, not `position`: an incomplete body must be read again from its first
 * part, or it would be lost (D2, D3).
 */
import { must } from '../base/assert.ts';
import { entryBodyBytesMax } from '../base/limits.ts';
import type { EntryKind, LogPosition } from '../base/log-access.ts';
import type { Lsn, ProposalId, Scn } from '../base/scalars.ts';
import { type ClogProblem, decodeGroup, type Group, isProblem, problem } from './clog.ts';
import { decodeEntries, type EntryPart } from './clog-entry.ts';
import { type Cursor, readVarint } from './varint.ts';

export interface LogEntry {
  readonly kind: EntryKind;
  readonly scn: Scn;
  readonly endLsn: Lsn;
  /** The proposal id of the primary that wrote the entry. */
  readonly proposalId: ProposalId;
  /** A view into the bytes pushed, or a copy if it was split. */
  readonly body: Uint8Array;
  /** The number of transactions that a redo entry declares; 0 for other kinds. */
  readonly transactions: number;
}

interface Run {
  readonly kind: EntryKind;
  readonly parts: Uint8Array[];
  bytes: number;
  readonly startsIn: LogPosition;
}

export class EntryAssembler {
  readonly #startLsn: Lsn;
  readonly #from: Lsn;
  #position: LogPosition;
  #wholeEnd: LogPosition;
  #run: Run | undefined;

  /**
   * `start` is the group boundary at which the first pushed bytes begin. Entries that end at or before `from`
   * are skipped, because a reader positioned inside a group must start with that whole group.
   */
  constructor(start: LogPosition, from: Lsn = start.lsn) {
    this.#startLsn = start.lsn;
    this.#position = start;
    this.#wholeEnd = start;
    this.#from = from;
  }

  /** The position after the last group pushed. */
  get position(): LogPosition {
    return this.#position;
  }

  /** Where a new reader must start so that nothing is missed: before an unfinished body, else `position`. */
  get resume(): LogPosition {
    return this.#run?.startsIn ?? this.#position;
  }

  /** The group boundary after every complete entry. It is between `resume` and `position`. */
  get wholeEnd(): LogPosition {
    return this.#wholeEnd;
  }

  /** Returns a function that rewinds to the current state, for a reader that could not use later entries. */
  mark(): () => void {
    const [position, wholeEnd] = [this.#position, this.#wholeEnd];
    const run = this.#run === undefined ? undefined : { ...this.#run, parts: [...this.#run.parts] };
    return () => {
      this.#position = position;
      this.#wholeEnd = wholeEnd;
      this.#run = run;
    };
  }

  /** Takes the next whole groups and returns the entries that they complete. A problem changes no state. */
  push(bytes: Uint8Array): readonly LogEntry[] | ClogProblem {
    const putBack = this.mark();
    const entries: LogEntry[] = [];
    // A chunk may have 10,000 groups. Decoding one at a time lets the next minor GC free their objects.
    const startLsn = this.#position.lsn;
    while (this.#position.lsn - startLsn < bytes.length) {
      const group = decodeGroup(bytes, this.#position.lsn - startLsn, this.#position);
      const wrong = group.kind === 'problem' ? group : this.#takeGroup(group, entries);
      if (wrong !== undefined) {
        putBack();
        return wrong;
      }
    }
    return entries;
  }

  #takeGroup(group: Group, entries: LogEntry[]): ClogProblem | undefined {
    const parts = decodeEntries(group);
    if (isProblem(parts)) return parts;
    // Releases up to 0.8 began a split entry in the group that ended the one before. A reader that resumes
    // at such a group has had that earlier entry.
    const isResumed = group.start.lsn === this.#startLsn && endsOneAndBeginsAnother(parts);
    for (const part of isResumed ? parts.slice(1) : parts) {
      const wrong = this.#take(part, group, entries);
      if (wrong !== undefined) return wrong;
    }
    this.#position = group.end;
    if (this.#run === undefined || parts[0]?.last === true) this.#wholeEnd = group.end;
    return undefined;
  }

  #take(part: EntryPart, group: Group, entries: LogEntry[]): ClogProblem | undefined {
    if (part.endLsn <= this.#from) return undefined;
    if (part.first && part.last) {
      this.#run = undefined;
      entries.push(wholeEntry(part, group, part.body));
      return undefined;
    }
    if (part.first) {
      this.#run = { kind: part.kind, parts: [], bytes: 0, startsIn: this.#run?.startsIn ?? group.start };
    } else if (this.#run === undefined || this.#run.kind !== part.kind) {
      return problem(part.endLsn, 'a continued entry without its beginning');
    }
    const run = must(this.#run, 'unfinished body');
    run.parts.push(part.body);
    run.bytes += part.body.length;
    if (run.bytes > entryBodyBytesMax) return problem(part.endLsn, 'an entry is larger than the limit');
    if (part.last) {
      entries.push(wholeEntry(part, group, join(run)));
      this.#run = undefined;
    } else {
      // The bytes may be a network buffer, so the parts of an incomplete body are copied.
      run.parts[run.parts.length - 1] = part.body.slice();
    }
    return undefined;
  }
}

const endsOneAndBeginsAnother = (parts: readonly EntryPart[]): boolean =>
  parts.length > 1 && parts[0]?.first === false && parts.at(-1)?.last === false;

const wholeEntry = (part: EntryPart, group: Group, body: Uint8Array): LogEntry => ({
  kind: part.kind,
  scn: part.scn,
  endLsn: part.endLsn,
  proposalId: group.header.proposalId,
  body,
  transactions: transactionsOf(part.kind, body),
});

/**
 * The transactions of an entry, from its body or its first part. A redo body begins with its page size
 * exponent and that number. Returns 0 if it is malformed.
 */
export function transactionsOf(kind: EntryKind, body: Uint8Array): number {
  if (kind !== 'redo') return 0;
  const cursor: Cursor = { bytes: body, offset: 1, end: body.length };
  return Math.max(0, readVarint(cursor));
}

function join(run: Run): Uint8Array {
  const body = new Uint8Array(run.bytes);
  let offset = 0;
  for (const part of run.parts) {
    body.set(part, offset);
    offset += part.length;
  }
  return body;
}
