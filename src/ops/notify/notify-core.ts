/**
 * Decides what to post to `notify.url`, from successive looks at the site, and keeps the messages until they
 * are delivered. Pure. Must never hold more than a fixed number of messages.
 *
 * Role changes are found by comparing looks, because a cold tenant changes its role without an event.
 */
import { type Cause, causeSeverities } from '../../api/status/cause.ts';
import {
  heartbeatMs,
  inProgressMsMax,
  lookMs,
  messageCausesMax,
  outboxMax,
  postRetry,
  quickMessagesMax,
  roleBatchMsMax,
  settleMs,
  settleMsMax,
} from './limits.ts';
import {
  causesMessage,
  heartbeatMessage,
  type Message,
  type Role,
  rolesMessage,
  type SiteLook,
} from './message.ts';

/** Leaves out the ages, amounts and request ids in a problem's text, which change at every look. */
const keyOf = (causes: readonly Cause[]): string =>
  causes
    .map(({ severity, code, problem, names = [] }) =>
      [severity, code, problem.replaceAll(/[\w-]+/g, word => (/\d/.test(word) ? '#' : word)), ...names].join(
        ' ',
      ),
    )
    .sort()
    .join('\n');

/** The look, with the causes in `told` that it lacks. */
function withCauses(look: SiteLook, told: readonly Cause[]): SiteLook {
  const found = new Set(look.causes.map(cause => keyOf([cause])));
  const rank = ({ severity }: Cause): number => causeSeverities.indexOf(severity);
  const causes = [...look.causes, ...told.filter(cause => !found.has(keyOf([cause])))];
  return { ...look, causes: causes.sort((one, other) => rank(one) - rank(other)).slice(0, messageCausesMax) };
}

export class NotifyCore {
  readonly #site: string;
  readonly #outbox: Message[] = [];
  #retryMs = 0;
  #toldCauses: readonly Cause[] = [];
  /** The times of the latest messages about causes. */
  #toldAt: readonly number[] = [];
  /** The looks have found other causes than were told since `since`, and those of `key` since `keySince`. */
  #change: { readonly since: number; readonly key: string; readonly keySince: number } | null = null;
  /** The last known role of each tenant, by incarnation. */
  #roles = new Map<string, { readonly role: Role; readonly epoch: number }>();
  #batch: { readonly since: number; readonly changed: Map<string, { name: string; role: Role }> } | null =
    null;
  #heartbeatAt = Number.NEGATIVE_INFINITY;
  #inProgressSince: number | null = null;

  constructor(site: string) {
    this.#site = site;
  }

  /** Returns the pause before the next look. */
  looked(look: SiteLook, now: number): number {
    this.#inProgressSince = look.isInProgress === true ? (this.#inProgressSince ?? now) : null;
    const isHeld = this.#inProgressSince !== null && now - this.#inProgressSince < inProgressMsMax;
    this.#compareCauses(isHeld ? withCauses(look, this.#toldCauses) : look, now);
    // A role change is found amid passing causes, which its message must not carry either.
    this.#compareRoles({ ...look, causes: this.#toldCauses }, now);
    if (now >= this.#heartbeatAt && this.#change === null && !isHeld) {
      this.#heartbeatAt = now + heartbeatMs;
      this.#enqueue(heartbeatMessage(this.#site, look));
    }
    const pauseMs = lookMs(look.tenants?.length ?? 0);
    return isHeld || this.#change !== null || this.#batch !== null
      ? pauseMs / 2
      : Math.min(pauseMs, this.#heartbeatAt - now);
  }

  /** Call while another server reports. What changes meanwhile is not this one's to tell. */
  lookedAway(): void {
    this.#roles = new Map();
    this.#toldCauses = [];
    this.#inProgressSince = null;
    this.#change = null;
    this.#heartbeatAt = Number.NEGATIVE_INFINITY;
  }

  /** The message to post, which stays the next one until `posted` ends it. */
  get next(): Message | undefined {
    return this.#outbox[0];
  }

  /** `refused`: the receiver would refuse this message again. Returns the pause before the next post. */
  posted(message: Message, outcome: 'delivered' | 'refused' | 'failed'): number {
    if (outcome === 'failed') {
      this.#retryMs = Math.min(postRetry.maxMs, Math.max(postRetry.firstMs, 2 * this.#retryMs));
      return this.#retryMs;
    }
    this.#retryMs = 0;
    if (this.#outbox[0] === message) this.#outbox.shift();
    return 0;
  }

  #compareCauses(look: SiteLook, now: number): void {
    const key = keyOf(look.causes);
    if (key !== keyOf(this.#toldCauses)) {
      const since = this.#change?.since ?? now;
      const keySince = this.#change?.key === key ? this.#change.keySince : now;
      this.#change = { since, key, keySince };
      this.#toldAt = this.#toldAt.filter(at => now - at < heartbeatMs);
      const isSettled = now - keySince >= settleMs && this.#toldAt.length < quickMessagesMax;
      if (!isSettled && now - since < settleMsMax) return;
      this.#toldAt = [...this.#toldAt, now];
      this.#enqueue(causesMessage(this.#site, look));
    }
    this.#toldCauses = look.causes;
    this.#change = null;
  }

  /** A batch ends at the first look that finds no further change. */
  #compareRoles(look: SiteLook, now: number): void {
    if (look.tenants === null) return;
    const before = this.#roles;
    let hasChanged = false;
    this.#roles = new Map();
    for (const { incarnation, name, role, epoch } of look.tenants) {
      const known = before.get(incarnation);
      const current = role === null ? known : { role, epoch };
      if (current !== undefined) this.#roles.set(incarnation, current);
      if (known === undefined || role === null) continue;
      // A primary in a later epoch was replaced between two looks, and is back.
      if (role === known.role && (role === 'STANDBY' || epoch <= known.epoch + 1)) continue;
      this.#batch ??= { since: now, changed: new Map() };
      this.#batch.changed.set(`${incarnation} ${role}`, { name, role });
      hasChanged = true;
    }
    if (this.#batch === null || (hasChanged && now - this.#batch.since < roleBatchMsMax)) return;
    this.#enqueue(rolesMessage(this.#site, look, this.#batch.changed.values()));
    this.#batch = null;
  }

  /** A late heartbeat says nothing that a later message does not. */
  #enqueue(message: Message): void {
    const outbox = this.#outbox;
    if (outbox.at(-1)?.kind === 'heartbeat') outbox.pop();
    if (outbox.push(message) > outboxMax) outbox.shift();
  }
}
