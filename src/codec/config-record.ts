/**
 * The config record of a log stream: everything that its replicas agree on besides the log, as one versioned
 * value. Every change creates a new record, and records are ordered only by their version (C1, M2).
 *
 * The revive functions take untrusted values and throw `Malformed`, which the decoders turn into a problem.
 */
import { configCutsMax, configLearnersMax, configMembersMax } from '../base/limits.ts';
import type { AccessMode, ConfigVersion, LogMembership, LogPosition } from '../base/log-access.ts';
import { lsn, type NodeId, nodeId, proposalId, type Scn, scn } from '../base/scalars.ts';

/** A flashback. */
interface LogCut {
  /** The position at which the log was truncated. */
  readonly at: LogPosition;
  /** The version of the record that decided the flashback. */
  readonly version: ConfigVersion;
}

export interface ConfigRecord extends LogMembership {
  readonly accessMode: AccessMode;
  /** Counts access-mode changes. */
  readonly modeVersion: number;
  /** New entries get SCNs above this. */
  readonly referenceScn: Scn;
  /** The exact end of the log when it last left APPEND; null once it enters APPEND again. */
  readonly sealed: LogPosition | null;
  /** The flashbacks, in order of time and LSN. One that a later flashback truncated is dropped. */
  readonly cuts: readonly LogCut[];
  /** The newest flashback that was dropped because the list was full. */
  readonly cutsForgotten: ConfigVersion;
  /** The mode version of the last flashback; absent before the first, and in older records. */
  readonly cutModeVersion?: number;
}

/** Sorts before every version. */
export const noVersion: ConfigVersion = { proposalId: proposalId(0), sequence: 0 };

/** Returns a negative number if `a` is older than `b`. */
export const compareVersions = (a: ConfigVersion, b: ConfigVersion): number =>
  a.proposalId - b.proposalId || a.sequence - b.sequence;

/**
 * Returns the record of a new log. `since` is the agreed version at which it joins other replicas. Its node
 * may have had an earlier replica of the stream, whose promises are lost. Every record that counts that
 * replica as a voter is older than `since`.
 */
export function firstRecord({
  since = { proposalId: proposalId(0), sequence: 1 },
  ...taking
}: Pick<ConfigRecord, 'members' | 'learners' | 'accessMode' | 'referenceScn'> &
  Partial<Pick<ConfigRecord, 'arbiter'>> & { readonly since?: ConfigVersion | undefined }): ConfigRecord {
  return {
    arbiter: null,
    ...taking,
    version: since,
    degraded: [],
    modeVersion: 1,
    sealed: null,
    cuts: [],
    cutsForgotten: noVersion,
  };
}

/** An invalid value in untrusted input. It does not indicate a bug in this process. */
export class Malformed extends Error {}

export function need(condition: boolean, what: string): asserts condition {
  if (!condition) throw new Malformed(what);
}

export const haveSameVoters = (a: ConfigRecord, b: ConfigRecord): boolean =>
  a.arbiter === b.arbiter && sameNodes(a.members, b.members) && sameNodes(a.degraded, b.degraded);

const sameNodes = (a: readonly NodeId[], b: readonly NodeId[]): boolean =>
  a.length === b.length && a.every(node => b.includes(node));

/** The F replicas that a locality counts. */
export const fullReplicasOf = (record: Pick<ConfigRecord, 'members' | 'degraded'>): readonly NodeId[] => [
  ...record.members,
  ...record.degraded,
];

/** Returns all nodes that store the log. */
export const replicasOf = (
  record: Pick<ConfigRecord, 'members' | 'degraded' | 'learners'>,
): readonly NodeId[] => [...record.members, ...record.degraded, ...record.learners];

const accessModes: readonly AccessMode[] = ['APPEND', 'RAW_WRITE', 'PREPARE_FLASHBACK', 'FLASHBACK'];

export function reviveRecord(value: unknown): ConfigRecord {
  const raw = reviveObject(value);
  const mode = accessModes.find(name => name === raw['accessMode']);
  need(mode !== undefined, 'unknown access mode');
  const members = reviveNodes(raw['members'], configMembersMax);
  const learners = reviveNodes(raw['learners'], configLearnersMax);
  const arbiter = raw['arbiter'] === null ? null : reviveNode(raw['arbiter']);
  const degraded = reviveNodes(raw['degraded'], configMembersMax);
  const all = [...members, ...degraded, ...learners, ...(arbiter === null ? [] : [arbiter])];
  need(new Set(all).size === all.length, 'a node is listed twice');
  need(degraded.length === 0 || arbiter !== null, 'degraded replicas without an arbiter');
  return {
    version: reviveVersion(raw['version']),
    members,
    learners,
    arbiter,
    degraded,
    accessMode: mode,
    modeVersion: reviveWhole(raw['modeVersion']),
    referenceScn: scn(reviveWhole(raw['referenceScn'])),
    sealed: raw['sealed'] === null ? null : revivePosition(raw['sealed']),
    cuts: reviveCuts(raw['cuts']),
    cutsForgotten: reviveVersion(raw['cutsForgotten']),
    ...(raw['cutModeVersion'] === undefined ? {} : { cutModeVersion: reviveWhole(raw['cutModeVersion']) }),
  };
}

export function reviveVersion(value: unknown): ConfigVersion {
  const raw = reviveObject(value);
  return {
    proposalId: proposalId(reviveWhole(raw['proposalId'])),
    sequence: reviveWhole(raw['sequence']),
  };
}

function reviveCuts(value: unknown): readonly LogCut[] {
  const cuts = reviveList(value).map(item => {
    const raw = reviveObject(item);
    return { at: revivePosition(raw['at']), version: reviveVersion(raw['version']) };
  });
  need(cuts.length <= configCutsMax, 'too many truncation points');
  for (const [index, cut] of cuts.entries()) {
    const before = cuts[index - 1];
    const isAscending =
      before === undefined ||
      (cut.at.lsn > before.at.lsn && compareVersions(cut.version, before.version) > 0);
    need(isAscending, 'truncation points are out of order');
  }
  return cuts;
}

export function revivePosition(value: unknown): LogPosition {
  const raw = reviveObject(value);
  const checksum = reviveWhole(raw['checksum']);
  need(checksum <= 0xffff_ffff, 'a checksum exceeds 32 bits');
  return { lsn: lsn(reviveWhole(raw['lsn'])), scn: scn(reviveWhole(raw['scn'])), checksum };
}

export function reviveObject(value: unknown): Record<string, unknown> {
  need(typeof value === 'object' && value !== null && !Array.isArray(value), 'expected an object');
  return value as Record<string, unknown>;
}

export function reviveList(value: unknown): readonly unknown[] {
  need(Array.isArray(value), 'expected a list');
  return value;
}

export function reviveNode(value: unknown): NodeId {
  const id = reviveText(value);
  need(id.length > 0 && id.length <= 64, 'a node id must have 1 to 64 characters');
  return nodeId(id);
}

export function reviveText(value: unknown): string {
  need(typeof value === 'string', 'expected a string');
  return value;
}

export function reviveWhole(value: unknown): number {
  need(
    typeof value === 'number' && Number.isSafeInteger(value) && value >= 0,
    'expected a non-negative integer',
  );
  return value;
}

function reviveNodes(value: unknown, countMax: number): readonly NodeId[] {
  const nodes = reviveList(value).map(reviveNode);
  need(nodes.length <= countMax, 'too many nodes');
  return nodes;
}
