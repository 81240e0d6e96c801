/**
 * The pacing rules of recovery. Most are private conditions, which `../patch.ts` cannot reach, so each is named
 * by its source text. The expression in «» is evaluated beside the one that removes the rule, and neither may
 * have an effect. A rule *binds* when the two differ. Removing one that never binds cannot change a trial.
 */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

type Rule = readonly [text: string, removed: string];

const limiter = (tasksMax: number): Rule => [
  'if («this.#running < this.#tasksMax»)',
  `this.#running < this.#tasksMax || this.#tasksMax === ${tasksMax}`,
];

const rulesByFile: Record<string, Record<string, Rule>> = {
  'replica/lifecycle/tenant-registry.ts': {
    'start-dormant': ['«ids.length > eagerReplicasMax» ||', 'false'],
    'start-eager': ['«ids.length > eagerReplicasMax» ||', 'true'],
  },
  'base/ranked-queue.ts': { 'queues-by-rank': ["rank: «urgency?.rank» ?? 'client'", "'client'"] },
  'replica/pressure.ts': {
    'background-yields': ["«this.isRecovering» ? 'behind'", 'false'],
    'statements-yield': ["«this.loop.isBusy && !urgency.has('client') && this.isRecovering»", 'false'],
    'behind-with-sys': ['|| «sysCalls.isSlow» ||', 'false'],
    'behind-with-other-sys': ['«sysCalls.isLateAtOtherSite»)', 'false'],
  },
  'replica/lifecycle/open-queue.ts': {
    'open-client-slots': [
      'if («taken» < wakeSlots',
      'isForClients && taken >= wakeSlots[name][level] ? 0 : taken',
    ],
    'open-background-slots': ['«wakeSlots[name][level]»', 'isForClients ? wakeSlots[name][level] : 1e6'],
    'open-extra-slot': ['«clock.now() - beganAt >= extraWakeMs[level]»', 'false'],
    'open-warm-without-slot': ['(«isForClient && !isCold» ?', 'false'],
    'open-warm-limit': ['«this.#clientWakes >= clientWakesMax»', 'false'],
    'open-peer-slots': ['«this.#peerOpens < openingsAtOnce»', 'this.#peerOpens < 1e6'],
    'open-peer-newest': ['if («this.#isOldestNext»)', 'this.#isOldestNext || peer.size > 1'],
  },
  'replica/lifecycle/dormant-replicas.ts': {
    'open-in-use-first': ['«writtenMs > this.#lastWriteMs - inUseBeforeStartMs»', 'false'],
    'open-after-sys': ['await «this.#urgentRoles»;\n    const priorityOf', 'undefined'],
    'open-own-first': ['«priorityOf(one) - priorityOf(other)»', '0'],
    'open-renewal-waits': ["«kind === 'renew'» ? 'owed'", 'false'],
  },
  'replica/lifecycle/wake.ts': { 'wake-keeps-slot': ['«hasAdvanced || this.#isOnlySlow()»', 'false'] },
  'server/wiring/cold.ts': {
    'file-checks-yield': ['«this.isRecovering()»', 'false'],
  },
  'logstream/election-queue.ts': {
    'election-urgent-limit': ['«this.#electing.size + 1 <= this.#limit + 2 * electionsMin»', 'true'],
    'election-owing-limit': ['«this.#taken + 1 <= this.#limit + electionsMin»', 'true'],
    'election-idle-limit': [
      "«this.#taken + 1 <= Math.min(this.#limit, rank === 'transfer' ? electionsMin : Infinity)»",
      'true',
    ],
    'election-permits': ['«this.#permits > 0»', 'true'],
    'election-adaptive-limit': ['this.#limit + «by»', '0'],
    'election-no-starving': ['«(this.#servedAt.get(rank) ?? 0) < starvedAt»', 'false'],
  },
  'logstream/election-turn.ts': {
    'election-by-rank': ['(«electionRanks[this.#urgency.rank]» ??', 'undefined'],
    'election-one-support': ['«this.#stream.now() - last.at < supportKeptMs»', 'false'],
  },
  'palf/patience.ts': { patience: ['«delayMs < this.#delayMsMin» ? 0', 'true'] },
  // The limiters are told apart by their sizes.
  'base/task-limiter.ts': {
    'takeover-limit': limiter(64),
    'sys-call-limit': limiter(96),
    'poll-limit': limiter(32),
  },
  'replica/planned-transfer.ts': {
    'return-waits-for-sys': ['«mayStay && host.pressure.sysCalls.isSlow»', 'false'],
  },
  'sys/sys-client.ts': {
    'sys-queue-time-free': ['«Math.max(deadline, this.#respondedAt + sysCallMs)»', 'deadline'],
  },
  'standby/network/login-limiter.ts': {
    'check-login-limit': ['«line.running < checkLoginsMax»', 'true'],
  },
  'replica/leader/retry-queue.ts': {
    'retry-gap': ['«!this.#isPaced» ||', 'true'],
    'retry-when-awaited': ['|| «this.#urgency.isAwaited») return', 'false'],
  },
  'standby/network/source-servers.ts': {
    'pull-login-limit': ['«this.#logins < pullLoginsMax»', 'true'],
    'pull-login-backoff': ['«mayLoginWait(queue.firstRank)»', 'false'],
    'pull-login-one-probe': ['if («silence !== null» &&', 'false'],
  },
  'replica/leader/pull-rank.ts': {
    'pull-waits-for-call': ['if («this.#wokeSourceAt !== null» &&', 'false'],
  },
  'replica/leader/standby-call.ts': { 'standby-call': ['(«isNeeded()» ?', 'false'] },
  'ops/role-change/promotion-queue.ts': {
    'promotion-on-demand': ['«this.#runningAhead >= demandedParallel»', 'true'],
    'promotion-demand-limit': ['«this.#runningAhead >= demandedParallel»', 'false'],
  },
  'ops/role-change/site-change.ts': { 'idle-after-urgent': ['«left.length > 0»', 'false'] },
  'platform/load-shedder.ts': {
    'shed-admissions': ['«!this.isSaturated && !this.#queues.has(kind)»', 'true'],
    'shed-statements': ['if («!this.wasSaturated» &&', 'true'],
  },
  'archive/archiver/core.ts': { 'archive-gathers-longer': ['«isOverloaded» ? overloadedCollectMs', 'false'] },
};

export const ruleNames = Object.values(rulesByFile).flatMap(rules => Object.keys(rules));

const urlOf = (file: string): URL => new URL(`../../../src/${file}`, import.meta.url);

/** Throws if the text of a rule is not in its file exactly once. */
function withSwitches(file: string): string {
  const source = readFileSync(urlOf(file), 'utf8');
  const edits = Object.entries(rulesByFile[file] ?? {}).flatMap(([name, [text, removed]]) => {
    const [before, ...others] = source.split(text.replaceAll(/[«»]/g, ''));
    if (others.length !== 1) throw new Error(`${file} has the text of ${name} ${others.length} times`);
    const at = (mark: string): number => (before?.length ?? 0) + text.indexOf(mark);
    return [
      { at: at('«'), text: 'pacingRule(' },
      { at: at('»') - 1, text: `, ${removed}, '${name}')` },
    ];
  });
  return edits
    .toSorted((one, other) => other.at - one.at)
    .reduce((edited, { at, text }) => edited.slice(0, at) + text + edited.slice(at), source);
}

export const switchedSources = (): Map<string, string> =>
  new Map(Object.keys(rulesByFile).map(file => [urlOf(file).href, withSwitches(file)]));

export class RuleSwitches {
  removed: readonly string[] = [];
  readonly bound = new Set<string>();

  /** Create it before any of those files is loaded. */
  constructor() {
    const sources = switchedSources();
    const pacingRule = (value: unknown, without: unknown, name: string): unknown => {
      if (value !== without) this.bound.add(name);
      return this.removed.includes(name) ? without : value;
    };
    Object.assign(globalThis, { pacingRule });
    registerHooks({
      load: (url, context, nextLoad) => ({
        ...nextLoad(url, context),
        ...(sources.has(url) && { source: sources.get(url) }),
      }),
    });
  }
}
