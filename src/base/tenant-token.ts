/**
 * The text of a tenant token, `obt.TENANT.NAME.SECRET`. A token is a user of its tenant, and the secret is
 * that user's password.
 */

export const tenantTokenName = /^[A-Za-z0-9][\w-]{0,63}$/;

export const tokenUserPrefix = '__obs_token_';

export const isTokenUser = (user: string): boolean => user.startsWith(tokenUserPrefix);

export interface TenantToken {
  readonly tenant: string;
  readonly name: string;
  readonly secret: string;
}

export const tenantTokenText = ({ tenant, name, secret }: TenantToken): string =>
  `obt.${tenant}.${name}.${secret}`;

export function parseTenantToken(text: string): TenantToken | undefined {
  const [, tenant, name, secret] =
    /^obt\.([\w-]{1,64})\.([\w-]{1,64}(?:~\d{1,16})?)\.([\w-]{43})$/.exec(text) ?? [];
  return tenant === undefined || name === undefined || secret === undefined
    ? undefined
    : { tenant, name, secret };
}
