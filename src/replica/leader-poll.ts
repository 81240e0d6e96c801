/**
 * A follower's periodic poll of its leader. The response has the apply delay (a delayed standby is delayed on all its
 * replicas), the LSN from which log is retained for archives, standbys and snapshots (so that the log is still there if this
 * replica becomes leader), and whether the leader serves as primary, which implies that its restart check is done.
 *
 * A new leader sends the same request to the other members, to learn when any of them last knew a serving leader.
 */
import { z } from 'zod';
import { isSurvivable, ObError } from '../base/errors.ts';
import { followerHoldMs, recycleAtShare, refuseAtShare } from '../base/limits.ts';
import type { LogHold } from '../base/log-access.ts';
import {
  type Lsn,
  lsn,
  type MonoMs,
  type NodeId,
  scn,
  type TenantId,
  tenantId,
  type WallMicros,
  wallMicros,
} from '../base/scalars.ts';
import type { LogStream } from '../logstream/log-stream.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import type { ClosedEnd } from '../standby/closed-scn.ts';
import type { ClusterPorts, ReplicaHost, TenantSettings } from './host.ts';
import { heardLeaderMs, leaderPollMs, leaderPollRetryMs, memberRequestMs } from './limits.ts';
import type { ReplicaIdentity } from './replica-log.ts';

/** Name of the request between nodes. */
export const guideOp = 'replica.guide';

const request = z.object({
  tenantId: z.int().min(1).transform(tenantId),
  incarnation: z.string(),
  /** earlier releases ignore it */
  want: z.literal('last-served').optional(),
});
const reply = z.object({
  keptFrom: z.int().min(0).transform(lsn),
  delayMs: z.number().min(0),
  serves: z.boolean().default(false),
  readIndex: z.int().min(0).transform(lsn).nullable().optional(),
  closed: z.object({ lsn: z.int().min(0).transform(lsn), scn: z.int().min(0).transform(scn) }).optional(),
});
const lastServedReply = z.object({ servedAgoMs: z.number().min(0) });

/** A leader whose log fills so much of its share lets go of what nobody here asked for. */
const keptShareMax = (recycleAtShare + refuseAtShare) / 2;

export interface Guidance {
  readonly keptFrom: Lsn;
  readonly delayMs: number;
  /** the tenant takes writes there */
  readonly serves: boolean;
  /** the committed end of the log; null outside the lease, and absent from a leader of an earlier release */
  readonly readIndex?: Lsn | null | undefined;
  /** the committed end with its closed SCN; absent from a leader of an earlier release */
  readonly closed?: ClosedEnd | undefined;
}

/** A moment, on both clocks of this node: one stands still while the machine sleeps, the other can be set. */
export interface Moment {
  readonly at: MonoMs;
  readonly wall: WallMicros;
}

export const momentOf = (clock: Clock): Moment => ({ at: clock.now(), wall: clock.wall() });

/** By the clock that shows more, so that a machine that slept, or whose clock was set, overestimates it. */
export const ageMs = (clock: Clock, { at, wall }: Moment): number =>
  Math.max(clock.now() - at, Math.abs(clock.wall() - wall) / 1_000);

/** A replica here that can be asked; throws OBS_TENANT_NOT_LEADER when it does not lead. */
export interface GuideSource {
  readonly tenant: Pick<ReplicaIdentity, 'incarnation'>;
  guidance(): Guidance;
  /** null if it knows of no leader that served */
  readonly servedAgoMs: number | null;
}

export function serveGuide(
  find: (tenant: TenantId) => GuideSource | undefined,
  body: unknown,
): Guidance | Pick<GuideSource, 'servedAgoMs'> {
  const asked = request.safeParse(body);
  if (!asked.success) throw new ObError('OBS_NODE_BAD_REQUEST', { what: 'malformed leader poll' });
  const source = find(asked.data.tenantId);
  if (source === undefined || source.tenant.incarnation !== asked.data.incarnation)
    throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: asked.data.tenantId });
  return asked.data.want === 'last-served' ? { servedAgoMs: source.servedAgoMs } : source.guidance();
}

export interface LeaderPollOptions {
  readonly host: Pick<ReplicaHost, 'clock' | 'onFatal' | 'self'> & {
    readonly settings: Pick<TenantSettings, 'logDiskBytesMax'>;
  };
  readonly links: Pick<ClusterPorts['links'], 'request'>;
  readonly tenant: Pick<ReplicaIdentity, 'id' | 'incarnation'>;
  readonly log: Pick<LogStream, 'hold' | 'state'>;
  /** `asked`: it was so then, or later */
  readonly onTold: (told: Guidance, asked: Moment) => void;
  /** called in place of a poll while this replica leads */
  readonly onLeading?: () => void;
}

type Asker = Pick<LeaderPollOptions, 'host' | 'links' | 'tenant'>;

/** One poll. Null if the response is malformed; throws what the request throws. */
export async function askLeader(
  { host, links, tenant }: Asker,
  leader: NodeId,
  timeoutMs: number,
): Promise<{ readonly guidance: Guidance; readonly asked: Moment } | null> {
  const asked = momentOf(host.clock);
  const body = { tenantId: tenant.id, incarnation: tenant.incarnation };
  const told = reply.safeParse(await links.request(leader, guideOp, body, { timeoutMs }));
  return told.success ? { guidance: told.data, asked } : null;
}

/** When that member last knew a serving leader, or a little earlier. Null if it knows none, or does not say. */
export async function askLastServed({ host, links, tenant }: Asker, member: NodeId): Promise<Moment | null> {
  const { at, wall } = momentOf(host.clock);
  const body = { tenantId: tenant.id, incarnation: tenant.incarnation, want: 'last-served' };
  try {
    const told = lastServedReply.safeParse(
      await links.request(member, guideOp, body, { timeoutMs: memberRequestMs }),
    );
    if (!told.success) return null;
    const agoMs = Math.ceil(told.data.servedAgoMs);
    return agoMs > heardLeaderMs
      ? null
      : { at: (at - agoMs) as MonoMs, wall: wallMicros(wall - agoMs * 1_000) };
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    return null;
  }
}

export class LeaderPoll {
  readonly #options: LeaderPollOptions;
  #hold: LogHold | null;
  /** the log has led here all the time since */
  #ledSince: MonoMs | null = null;
  #isTold = false;
  /** who answered last, and how soon it is asked again: one that does not serve may be about to */
  #toldBy: NodeId | null = null;
  #restMs = leaderPollRetryMs;
  #timer: Timer | null = null;
  #isClosed = false;

  /** Keeps all the log there is until it is told from where on it is needed. */
  constructor(options: LeaderPollOptions) {
    this.#options = options;
    this.#hold = this.#keep(options.log.state().beginLsn);
    this.#look();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#hold?.release();
  }

  #look(): void {
    const { host, log } = this.#options;
    const { role, leader, beginLsn } = log.state();
    if (role === 'leader') {
      this.#ledSince ??= host.clock.now();
      this.#options.onLeading?.();
      if (!this.#isStillNeeded(this.#ledSince)) this.#move(null);
    } else {
      this.#ledSince = null;
      this.#hold ??= this.#keep(beginLsn);
      if (leader !== null && leader !== host.self) {
        this.#ask(leader).then(() => this.#lookAgain(), host.onFatal);
        return;
      }
    }
    this.#lookAgain();
  }

  #lookAgain(): void {
    if (this.#isClosed) return;
    const { host, log } = this.#options;
    const isTold = this.#toldBy !== null && this.#toldBy === log.state().leader;
    const restMs = isTold ? this.#restMs : leaderPollRetryMs;
    const ledMs = this.#hold === null ? leaderPollMs : leaderPollRetryMs;
    const pauseMs = this.#ledSince === null ? restMs : ledMs;
    this.#timer = host.clock.after(pauseMs, () => this.#look());
  }

  /** Until whoever needs old log has come here and keeps it himself; what was only guessed at, and a full disk, do not wait. */
  #isStillNeeded(ledSince: MonoMs): boolean {
    const { host, log } = this.#options;
    const { beginLsn, maxLsn } = log.state();
    const isNearlyFull = maxLsn - beginLsn > keptShareMax * host.settings.logDiskBytesMax;
    return this.#isTold && !isNearlyFull && host.clock.now() - ledSince < followerHoldMs;
  }

  async #ask(leader: NodeId): Promise<void> {
    const { host, onTold } = this.#options;
    try {
      const told = await askLeader(this.#options, leader, leaderPollMs);
      if (this.#isClosed || told === null) return;
      const { guidance, asked } = told;
      this.#isTold = true;
      const before = this.#toldBy === leader ? this.#restMs : leaderPollRetryMs;
      this.#restMs = guidance.serves ? leaderPollMs : Math.min(leaderPollMs, before * 2);
      this.#toldBy = leader;
      // A leader that was copied may need more of this log than it has room for itself.
      const oldest = this.#options.log.state().maxLsn - host.settings.logDiskBytesMax;
      this.#move(lsn(Math.max(guidance.keptFrom, oldest)));
      onTold(guidance, asked);
    } catch (error) {
      // It leads no more, or not yet, or is gone: whoever leads is asked soon.
      if (!isSurvivable(error)) throw error;
    }
  }

  /** Other log may be needed from now on; also older log, where it is still there. */
  #move(from: Lsn | null): void {
    const before = this.#hold;
    this.#hold = from === null ? null : this.#keep(from);
    before?.release();
  }

  #keep(from: Lsn): LogHold {
    return this.#options.log.hold("the leader's retention", from);
  }
}
