/** Named API tokens, as the operations report them. */

/**
 * `read`: metrics, the dashboard's data and operations that change nothing. `operate`: everything. `sign-up`:
 * only the creation of tenants from one template.
 */
export const tokenScopes = ['read', 'operate', 'sign-up'] as const;
export type TokenScope = (typeof tokenScopes)[number];

export interface TokenInfo {
  readonly name: string;
  readonly scope: TokenScope;
  /** With the scope `sign-up`: the only tenant that the token may copy. */
  readonly template?: string;
  /** Microseconds since 1970. */
  readonly createTime: number;
  /** In microseconds since 1970. Absent if the token does not expire. */
  readonly expireTime?: number;
}

export interface TokenChange extends TokenInfo {
  /** Addresses of servers that did not confirm the change. They apply it on reaching the root service. */
  readonly unconfirmed: readonly string[];
  /** The paired sites and archives that did not confirm a revocation. */
  readonly unconfirmedCopies?: readonly string[];
}

export interface CreatedToken extends TokenChange {
  /** The secret. It is not stored and cannot be shown again. */
  readonly token: string;
}

/** A token for the libSQL protocol. It is valid for one tenant, and for nothing in the API. */
export interface TenantTokenInfo {
  readonly name: string;
  readonly readOnly: boolean;
  /** In microseconds since 1970. Absent if the token does not expire. */
  readonly expireTime?: number;
}

export interface CreatedTenantToken extends TenantTokenInfo {
  readonly tenant: string;
  /** The secret. It is not stored and cannot be shown again. */
  readonly token: string;
}
