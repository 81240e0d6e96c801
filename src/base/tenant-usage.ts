/** How much of its limits a tenant's database uses, as its worker measures it and `status` reports it. */

export interface ExpiringToken {
  readonly name: string;
  /** In microseconds since 1970. */
  readonly expireTime: number;
}

export interface TenantUsage {
  /** The size of the database without its free pages. */
  readonly usedBytes: number;
  /** 0 stands for no limit. */
  readonly limitBytes: number;
  /** The limit is the server's `tenant.sizeBytesMax`. */
  readonly isDefaultLimit: boolean;
  /** Tokens count as users. */
  readonly users: number;
  /** The first few tokens to expire. */
  readonly tokens: readonly ExpiringToken[];
}

/** `status` warns from this share of a limit on. */
export const warningShare = 0.8;
/** It warns this long before a token or a certificate expires, and of an expired token for a day. */
export const expiryWarningMs = 14 * 86_400_000;
export const expiredTokenShownMs = 86_400_000;
/** The users of one tenant. */
export const usersMax = 10_000;
