/**
 * Reconciles the replicas of a log stream with a locality: `step(input, now) → effects`. Pure. Each action is
 * derived from the task's durable row and the reported state of the stream and the servers, so the next root
 * service leader can continue.
 *
 * The steps, in order: choose and store the servers; create replicas as learners; promote those that have
 * caught up, one at a time; demote or remove surplus replicas; delete their files. A rollback is the same
 * task with the old locality.
 *
 * Must never: recreate a replica on a node that is in the configuration; remove a voter if that leaves no
 * live majority; remove a replica before its replacement votes, unless three voters remain; delete the files
 * of a replica that is still in the configuration. This requires each observation to be a fence: once it is
 * taken, no earlier command can change the configuration.
 */
import { unreachable } from '../../base/assert.ts';
import { isObError } from '../../base/errors.ts';
import type { ConfigVersion, LogMembership } from '../../base/log-access.ts';
import { type MonoMs, monoMs, type NodeId } from '../../base/scalars.ts';
import type { ConfigChange } from '../../palf/inputs.ts';
import { localityCatchUpPollMs, localityRetryMs } from '../limits.ts';
import type { Locality } from '../locality.ts';
import { type Assignment, type PlacementServer, placeReplicas } from './placement.ts';

/** Every replica ever created has a unique id, so that a late command cannot affect another one. */
export interface TaskReplica extends Assignment {
  readonly replicaId: number;
}

/** A chosen server. A null `replicaId` means that a new replica must be created there. */
export interface Choice extends Assignment {
  readonly replicaId: number | null;
}

/** A replica's stored row. With `dropping`, its files may be gone and it is never used again. */
export interface ReplicaRow extends TaskReplica {
  readonly dropping: boolean;
}

export interface LocalityTask {
  /** Counts the changes of the stored task. A change based on an older revision is refused. */
  readonly revision: number;
  readonly target: Locality;
  /** Null until servers are chosen. The choice is durable before any command is sent to them. */
  readonly replicas: readonly TaskReplica[] | null;
}

export interface StreamSight extends LogMembership {
  readonly leader: NodeId;
  /** The replicas whose log is close enough to the leader's to vote. */
  readonly caughtUp: ReadonlySet<NodeId>;
}

export interface SeenServer extends PlacementServer {
  readonly alive: boolean;
  /** The zone's rank in PRIMARY_ZONE. A stopped server ranks last. */
  readonly priority: number;
}

export interface LocalitySight {
  readonly servers: readonly SeenServer[];
  /** The stream as its leader reports it, or null while no leader is known. */
  readonly stream: StreamSight | null;
  /** Every replica that the tenant has a row for, from any task. */
  readonly rows: readonly ReplicaRow[];
  /** The ids of the replicas that live servers have on disk. */
  readonly present: ReadonlyMap<NodeId, number>;
}

export type LocalityAction =
  | { readonly kind: 'assign'; readonly revision: number; readonly choices: readonly Choice[] }
  | { readonly kind: 'create'; readonly node: NodeId; readonly replicaId: number }
  | { readonly kind: 'change'; readonly change: ConfigChange; readonly version: ConfigVersion }
  | { readonly kind: 'transfer'; readonly to: NodeId }
  /** The drop is recorded durably before the files are deleted. */
  | { readonly kind: 'drop'; readonly node: NodeId; readonly replicaId: number }
  | { readonly kind: 'finish'; readonly revision: number };

/** The next action, or `wait` with a reason for the operator. */
export type LocalityDecision = LocalityAction | { readonly kind: 'wait'; readonly why: string };

export type LocalityInput =
  /** Starts an observation, at the beginning and after the target has changed. */
  | { readonly kind: 'look' }
  /** The stored task, and the observed state of the cluster. */
  | { readonly kind: 'sight'; readonly task: LocalityTask; readonly sight: LocalitySight }
  /** Unless `ok`, the action was refused, failed or is in doubt. The next observation shows the outcome. */
  | { readonly kind: 'done'; readonly ok: boolean; readonly detail: string }
  | { readonly kind: 'wake' };

export type LocalityEffect =
  /** The driver responds with `sight`. */
  | { readonly kind: 'observe' }
  /** The driver responds with `done`. */
  | { readonly kind: 'act'; readonly action: LocalityAction }
  | { readonly kind: 'progress'; readonly detail: string }
  | { readonly kind: 'wakeAt'; readonly at: MonoMs };

export class LocalityCore {
  #state: 'idle' | 'observing' | 'acting' | 'waiting' | 'finished' = 'idle';
  #acting: LocalityAction | null = null;
  #told = '';

  get finished(): boolean {
    return this.#state === 'finished';
  }

  step(input: LocalityInput, now: MonoMs): readonly LocalityEffect[] {
    if (this.#state === 'finished') return [];
    switch (input.kind) {
      case 'look':
        // An action in progress is followed by a new observation anyway.
        return this.#state === 'idle' || this.#state === 'waiting' ? this.#observe() : [];
      case 'wake':
        return this.#state === 'waiting' ? this.#observe() : [];
      case 'sight':
        return this.#state === 'observing' ? this.#decide(input.task, input.sight, now) : [];
      case 'done':
        return this.#state === 'acting' ? this.#onDone(input, now) : [];
      default:
        return unreachable(input);
    }
  }

  #observe(): readonly LocalityEffect[] {
    this.#state = 'observing';
    return [{ kind: 'observe' }];
  }

  #decide(task: LocalityTask, sight: LocalitySight, now: MonoMs): readonly LocalityEffect[] {
    const decision = decideLocality(task, sight);
    if (decision.kind === 'wait') return this.#wait(decision.why, localityCatchUpPollMs, now);
    this.#state = 'acting';
    this.#acting = decision;
    return [...this.#tell(actionText(decision)), { kind: 'act', action: decision }];
  }

  #onDone({ ok, detail }: { ok: boolean; detail: string }, now: MonoMs): readonly LocalityEffect[] {
    const action = this.#acting;
    this.#acting = null;
    if (ok && action?.kind === 'finish') {
      this.#state = 'finished';
      return [];
    }
    if (ok || action === null) return this.#observe();
    return this.#wait(`${actionText(action)}: ${detail}`, localityRetryMs, now);
  }

  #wait(why: string, ms: number, now: MonoMs): readonly LocalityEffect[] {
    this.#state = 'waiting';
    return [...this.#tell(why), { kind: 'wakeAt', at: monoMs(now + ms) }];
  }

  #tell(detail: string): readonly LocalityEffect[] {
    if (detail === this.#told) return [];
    this.#told = detail;
    return [{ kind: 'progress', detail }];
  }
}

/** The next action towards the task's locality. */
export function decideLocality(task: LocalityTask, sight: LocalitySight): LocalityDecision {
  const { stream } = sight;
  if (stream === null) return { kind: 'wait', why: 'the log stream has no leader' };
  const wished = chooseServers(task, sight, stream);
  if (wished !== null) return wished;
  const replicas = task.replicas ?? [];
  return (
    addMissing(replicas, sight, stream) ??
    changeVoters(replicas, sight, stream) ??
    removeLearners(replicas, stream) ??
    dropFiles(replicas, sight, stream) ?? { kind: 'finish', revision: task.revision }
  );
}

/** Chooses servers at the start and when a chosen one becomes unusable. Null if the choice is unchanged. */
function chooseServers(
  { target, replicas, revision }: LocalityTask,
  { servers, rows }: LocalitySight,
  stream: StreamSight,
): LocalityDecision | null {
  const full = fullOf(stream);
  const inConfig = new Set([...full, ...stream.learners]);
  const serverOf = (node: NodeId): SeenServer | undefined => servers.find(server => server.node === node);
  const isUsable = ({ node }: Assignment): boolean => {
    const server = serverOf(node);
    return server !== undefined && server.keeps && (inConfig.has(node) || server.takes);
  };
  if (replicas?.every(isUsable) === true) return null;
  const chosenBefore = new Map((replicas ?? []).filter(isUsable).map(({ node, type }) => [node, type]));
  const learnerType = (node: NodeId) => (usableRow(node, rows)?.type === 'C' ? 'C' : 'R');
  const current: Assignment[] = [...inConfig].map(node => ({
    node,
    type: chosenBefore.get(node) ?? (full.includes(node) ? 'F' : learnerType(node)),
  }));
  for (const [node, type] of chosenBefore) if (!inConfig.has(node)) current.push({ node, type });
  // If fewer replicas remain, working ones are kept in preference to dead, damaged or lagging ones.
  const works = ({ node }: SeenServer): number => Number(stream.caughtUp.has(node));
  const bestFirst = servers.toSorted((one, other) => works(other) - works(one));
  try {
    const choices = placeReplicas(target, bestFirst, current).map(chosen => ({
      ...chosen,
      replicaId: usableRow(chosen.node, rows)?.replicaId ?? null,
    }));
    return { kind: 'assign', revision, choices };
  } catch (error) {
    if (!isObError(error, 'OBS_LOCALITY_TOO_FEW_SERVERS')) throw error;
    return { kind: 'wait', why: error.message };
  }
}

/** Returns a server's existing or planned replica, unless its removal has begun. */
const usableRow = (node: NodeId, rows: readonly ReplicaRow[]): ReplicaRow | undefined =>
  rows.findLast(row => row.node === node && !row.dropping);

function addMissing(
  replicas: readonly TaskReplica[],
  { servers, present }: LocalitySight,
  stream: StreamSight,
): LocalityDecision | null {
  const { learners, version } = stream;
  const members = fullOf(stream);
  const isAlive = (node: NodeId): boolean => servers.some(server => server.node === node && server.alive);
  for (const { node, replicaId } of replicas) {
    if (members.includes(node) || !isAlive(node)) continue;
    const isLearner = learners.includes(node);
    const isThere = present.get(node) === replicaId;
    if (isLearner && !isThere) return { kind: 'change', change: { kind: 'remove', node }, version };
    if (!isThere) return { kind: 'create', node, replicaId };
    if (!isLearner) return { kind: 'change', change: { kind: 'add-learner', node }, version };
  }
  return null;
}

/** Promotes and removes voters one at a time, so that a live majority always remains. */
function changeVoters(
  replicas: readonly TaskReplica[],
  { servers }: LocalitySight,
  stream: StreamSight,
): LocalityDecision | null {
  const { members, learners, caughtUp, version, leader } = stream;
  const wanted = replicas.filter(({ type }) => type === 'F').map(({ node }) => node);
  const full = fullOf(stream);
  const missing = wanted.filter(node => !full.includes(node));
  const extra = full.filter(node => !wanted.includes(node));
  if (missing.length === 0 && extra.length === 0) return null;
  if (stream.degraded.length > 0) return replaceDegraded(missing, extra, stream);
  // A stream with an arbiter cannot change its replicas, so the arbiter is removed until the task ends.
  if (stream.arbiter !== null)
    return { kind: 'change', change: { kind: 'remove-arbiter', node: stream.arbiter }, version };
  const isAlive = (node: NodeId): boolean => servers.some(server => server.node === node && server.alive);
  const hasMajority = (voters: readonly NodeId[]): boolean =>
    voters.filter(isAlive).length > Math.floor(voters.length / 2);

  const spare = missing.length === 0 || (members.length > wanted.length && members.length > 3);
  if (extra.length > 0 && spare) {
    // Dead voters are removed first, because they enlarge the majority without contributing to it.
    const leaving = [...extra].sort((one, other) => Number(isAlive(one)) - Number(isAlive(other)));
    const next = leaving.find(node => node !== leader && hasMajority(without(members, node)));
    if (next !== undefined) {
      const kind = replicas.some(({ node }) => node === next) ? 'demote' : 'remove';
      return { kind: 'change', change: { kind, node: next }, version };
    }
    if (extra.includes(leader)) return moveLeader(wanted, servers, stream);
    return { kind: 'wait', why: 'too few of the remaining voters are reachable' };
  }
  const ready = missing.find(
    node => learners.includes(node) && caughtUp.has(node) && hasMajority([...members, node]),
  );
  if (ready !== undefined) return { kind: 'change', change: { kind: 'promote', node: ready }, version };
  const [waited] = missing;
  if (waited === undefined) return null;
  return {
    kind: 'wait',
    why: isAlive(waited)
      ? `the replica on node ${waited} is catching up with the leader`
      : `node ${waited} is unreachable`,
  };
}

/** Replaces a degraded, possibly lost replica with a learner that has caught up. Nothing else changes. */
function replaceDegraded(
  missing: readonly NodeId[],
  extra: readonly NodeId[],
  { degraded, learners, caughtUp, version }: StreamSight,
): LocalityDecision {
  const old = extra.find(node => degraded.includes(node));
  const fresh = missing.find(node => learners.includes(node) && caughtUp.has(node));
  if (old !== undefined && fresh !== undefined)
    return { kind: 'change', change: { kind: 'replace', old, new: fresh }, version };
  const why =
    old === undefined
      ? `the replica on node ${degraded.join(', ')} is degraded: it must recover first`
      : `the replica on node ${missing.join(', ')} is catching up to replace a degraded replica`;
  return { kind: 'wait', why };
}

function moveLeader(
  wanted: readonly NodeId[],
  servers: readonly SeenServer[],
  { members, caughtUp }: StreamSight,
): LocalityDecision {
  const [best] = servers
    .filter(
      ({ node, alive }) => alive && wanted.includes(node) && members.includes(node) && caughtUp.has(node),
    )
    .sort((one, other) => one.priority - other.priority || (one.node < other.node ? -1 : 1));
  return best === undefined
    ? { kind: 'wait', why: 'the leader must move, but no remaining voter has caught up' }
    : { kind: 'transfer', to: best.node };
}

function removeLearners(
  replicas: readonly TaskReplica[],
  { learners, version }: StreamSight,
): LocalityDecision | null {
  const waited = replicas.find(({ node, type }) => type !== 'F' && !learners.includes(node));
  if (waited !== undefined) return { kind: 'wait', why: `node ${waited.node} is unreachable` };
  const extra = learners.find(node => replicas.every(replica => replica.node !== node));
  return extra === undefined ? null : { kind: 'change', change: { kind: 'remove', node: extra }, version };
}

/** Drops surplus replicas on live servers. Those on other servers are removed when the servers return. */
function dropFiles(
  replicas: readonly TaskReplica[],
  { rows, present, servers }: LocalitySight,
  stream: StreamSight,
): LocalityDecision | null {
  const { learners } = stream;
  const members = fullOf(stream);
  for (const { node, replicaId } of rows) {
    if (replicas.some(replica => replica.replicaId === replicaId)) continue;
    if (members.includes(node) || learners.includes(node)) continue;
    const isThere = servers.some(server => server.node === node && server.alive);
    if (isThere && present.get(node) === replicaId) return { kind: 'drop', node, replicaId };
  }
  return null;
}

/** The full replicas that a locality counts. */
const fullOf = ({ members, degraded }: Pick<StreamSight, 'members' | 'degraded'>): readonly NodeId[] => [
  ...members,
  ...degraded,
];

const without = (nodes: readonly NodeId[], node: NodeId): readonly NodeId[] =>
  nodes.filter(other => other !== node);

/** Describes an action for the task's progress text. */
function actionText(action: LocalityAction): string {
  switch (action.kind) {
    case 'assign':
      return 'choosing servers';
    case 'create':
      return `creating a replica on node ${action.node}`;
    case 'change':
      return changeText(action.change);
    case 'transfer':
      return `moving the leader to node ${action.to}`;
    case 'drop':
      return `removing the files of the replica on node ${action.node}`;
    case 'finish':
      return 'storing the new locality';
    default:
      return unreachable(action);
  }
}

const changeText = (change: ConfigChange): string =>
  change.kind === 'replace'
    ? `replacing the degraded replica on node ${change.old} with node ${change.new}`
    : `${changeTexts[change.kind]} on node ${change.node}`;

const changeTexts: Readonly<Record<Exclude<ConfigChange['kind'], 'replace'>, string>> = {
  'add-learner': 'adding a learner',
  promote: 'promoting the learner',
  demote: 'demoting the voter',
  remove: 'removing the replica',
  'set-arbiter': 'setting the arbiter',
  'remove-arbiter': 'removing the arbiter',
};
