/** What happened in one event of the simulation: what invariants are held against. */
import type { AccessMode, LogPosition } from '../../../src/base/log-access.ts';
import type { Lsn, NodeId, Scn } from '../../../src/base/scalars.ts';
import type { LogEntry } from '../../../src/codec/entry-assembler.ts';
import type { PalfMessage } from '../../../src/codec/palf-message.ts';
import type { PalfView } from '../../../src/palf/view.ts';
import type { ArbiterNode, ArbiterStep } from './arbiter-node.ts';
import type { CoreStep } from './core-tap.ts';
import type { GroupNode } from './node.ts';
import type { SeenGroup } from './platter.ts';
import type { Branch } from './truth.ts';

export interface NodeStep extends CoreStep {
  readonly node: GroupNode;
  /** Whether a flashback is truncating the log. */
  readonly cuts: boolean;
  /** The node's `parkedGrantAt` before the step. */
  readonly grantedAt: GroupNode['parkedGrantAt'];
}

export interface Facts {
  /** The steps of the cores, in order. */
  readonly steps: NodeStep[];
  /** The arbiters' steps and messages. */
  readonly arbiterSteps: ArbiterStep[];
  readonly arbiterSends: {
    readonly arbiter: ArbiterNode;
    readonly to: NodeId;
    readonly message: PalfMessage;
  }[];
  /** Messages that nodes sent. */
  readonly sends: { readonly node: GroupNode; readonly to: NodeId; readonly message: PalfMessage }[];
  /** Log corruption that a node detected and asked other replicas to repair. */
  readonly damages: { readonly node: GroupNode; readonly at: LogPosition }[];
  /** Reports from nodes that the log is committed up to `end`. */
  readonly commits: {
    readonly node: GroupNode;
    readonly end: LogPosition;
    /** Whether the node decided the commit itself, as leader. */
    readonly leads: boolean;
    readonly view: PalfView;
  }[];
  /** Committed group boundaries seen for the first time since the node started, as stored on its disk. */
  readonly boundaries: {
    readonly node: GroupNode;
    readonly boundary: LogPosition;
    /** The previous boundary, if it is present. */
    readonly start: LogPosition | undefined;
    readonly branch: Branch;
  }[];
  readonly truncations: {
    readonly node: GroupNode;
    readonly to: LogPosition;
    readonly isFlashback: boolean;
    /** The highest committed position in the truncated suffix. */
    readonly committed: LogPosition | undefined;
  }[];
  /** Groups seen for the first time on a node's disk. */
  readonly groups: { readonly node: GroupNode; readonly group: SeenGroup }[];
  readonly applied: {
    readonly node: GroupNode;
    readonly entry: LogEntry;
    readonly serial: number | undefined;
    readonly hash: number;
    readonly count: number;
  }[];
  /** Entries that a node accepted, recorded before any part is durable. */
  readonly taken: {
    readonly node: GroupNode;
    readonly accessMode: AccessMode;
    readonly how: 'entry' | 'raw';
    readonly endLsn?: Lsn;
    /** The serial number of the write in this entry. */
    readonly serial?: number;
  }[];
  /** Writes acknowledged to clients. */
  readonly acks: { readonly node: GroupNode; readonly serial: number; readonly endLsn: Lsn }[];
  /** Strong reads that were served. */
  readonly reads: { readonly node: GroupNode; readonly key: string; readonly value: number | null }[];
  readonly flashbacks: { readonly node: GroupNode; readonly to: Scn; readonly kept: LogPosition }[];
  readonly opened: GroupNode[];
  /** Server lease messages received by a leader with parked followers. Only crowded runs have them. */
  readonly serverGrants: { readonly node: GroupNode; readonly hasResumed: boolean }[];
}

export const noFacts = (): Facts => ({
  steps: [],
  arbiterSteps: [],
  arbiterSends: [],
  sends: [],
  damages: [],
  commits: [],
  boundaries: [],
  truncations: [],
  groups: [],
  applied: [],
  taken: [],
  acks: [],
  reads: [],
  flashbacks: [],
  opened: [],
  serverGrants: [],
});

export const isNothing = (facts: Facts): boolean =>
  facts.steps.length === 0 &&
  facts.sends.length === 0 &&
  facts.damages.length === 0 &&
  facts.arbiterSteps.length === 0 &&
  facts.arbiterSends.length === 0 &&
  facts.groups.length === 0 &&
  facts.applied.length === 0 &&
  facts.taken.length === 0 &&
  facts.acks.length === 0 &&
  facts.reads.length === 0 &&
  facts.flashbacks.length === 0 &&
  facts.opened.length === 0 &&
  facts.serverGrants.length === 0;
