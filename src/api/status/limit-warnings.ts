/** Decides which limits and expiries are near enough for `status` to name them. Pure. */
import { momentText } from '../../base/moment.ts';
import { bytesText } from '../../base/quantities.ts';
import { shellWord } from '../../base/shell-word.ts';
import { tenantTokenName } from '../../base/tenant-token.ts';
import {
  type ExpiringToken,
  expiredTokenShownMs,
  expiryWarningMs,
  type TenantUsage,
  usersMax,
  warningShare,
} from '../../base/tenant-usage.ts';
import type { TenantInfo } from '../tenant-types.ts';
import type { Problem } from './problem.ts';

export interface LimitWarning extends Problem {
  /** Clients are being refused, or would be after a restart, so an operator must act now. */
  readonly isUrgent: boolean;
}

export interface Validity {
  readonly from: Date;
  readonly to: Date;
  /** The subject of an intermediate or root certificate. Absent for the listener's own. */
  readonly authority?: string;
}

/** With less room than this, a write of one small row can fail. */
const fullWithinBytes = 32_768;

export const countWarnings = (what: string, used: number, max: number, nextStep: string): LimitWarning[] =>
  used < max * warningShare
    ? []
    : [{ problem: `${what}: ${used}, with a limit of ${max}`, nextStep, isUrgent: false }];

const expiryText = (expireTime: number, now: number): string =>
  `${expireTime > now ? 'expires' : 'expired'} at ${momentText(expireTime)}`;

/** `now` is in microseconds, here and below. A token may be meant to expire, so it is never urgent. */
export function tokenWarnings(
  tokens: readonly ExpiringToken[],
  now: number,
  tenant?: string,
): LimitWarning[] {
  const [kind, option] = tenant === undefined ? ['API token', ''] : ['token', ` --tenant ${tenant}`];
  // A stored status may also count users whose names merely begin like a token's.
  return tokens
    .filter(({ name }) => tenant === undefined || tenantTokenName.test(name))
    .filter(({ expireTime }) => expireTime - now < expiryWarningMs * 1_000)
    .filter(({ expireTime }) => now - expireTime < expiredTokenShownMs * 1_000)
    .map(({ name, expireTime }) => ({
      problem: `${kind} ${name} ${expiryText(expireTime, now)}`,
      nextStep: `If it is in use, replace it: obstandby token create NAME${option}; then obstandby token revoke ${shellWord(name)}${option}`,
      isUrgent: false,
    }));
}

/** A short-lived certificate is normally renewed shortly before it expires. */
export const expiresSoon = ({ from, to }: Validity, now: number): boolean =>
  to.getTime() - now / 1_000 < Math.min(expiryWarningMs, (to.getTime() - from.getTime()) / 4);

/** The word before `certificate` in a message. */
export const certificateName = (listener: string, { authority }: Validity): string =>
  authority === undefined ? listener : `${listener} CA (${authority})`;

export function certificateWarnings(
  { listener, address }: { readonly listener: string; readonly address: string },
  validity: Validity,
  now: number,
): LimitWarning[] {
  if (!expiresSoon(validity, now)) return [];
  const expireTime = validity.to.getTime() * 1_000;
  return [
    {
      problem: `The ${certificateName(listener, validity)} certificate of ${address} ${expiryText(expireTime, now)}`,
      nextStep: 'Replace its files with renewed ones; no restart is needed.',
      isUrgent: expireTime <= now,
      cause: listener === 'peer' || listener === 'cluster' ? 'link-certificate' : 'certificate',
    },
  ];
}

/** Only the primary's site can act on them. */
export function tenantWarnings({ name, role, usage }: TenantInfo, now: number): LimitWarning[] {
  if (usage === undefined || role !== 'PRIMARY') return [];
  const dropUsers = `Remove those that are unused or expired; see obstandby token list --tenant ${name}`;
  return [
    ...sizeWarnings(name, usage),
    ...countWarnings('users and tokens', usage.users, usersMax, dropUsers),
    ...tokenWarnings(usage.tokens, now, name),
  ];
}

function sizeWarnings(name: string, { usedBytes, limitBytes }: TenantUsage): LimitWarning[] {
  if (limitBytes === 0 || usedBytes < limitBytes * warningShare) return [];
  const isFull = limitBytes - usedBytes < Math.max(fullWithinBytes, limitBytes / 100);
  return [
    {
      problem: `it is ${isFull ? 'full' : 'nearly full'}: it uses ${bytesText(usedBytes)}, and its size limit is ${bytesText(limitBytes)}`,
      nextStep: `Delete rows, or raise the limit: obstandby tenant limit ${name} --size SIZE`,
      isUrgent: isFull,
      cause: 'size-limit',
    },
  ];
}
