/** Decides which API tokens to revoke when proxies are deleted, and what the operator must still do. Pure. */
import type { Member } from './fleet-core.ts';

export interface Revocation {
  readonly tokenNames: readonly string[];
  readonly steps: readonly string[];
}

/** Keeps a token that a remaining proxy shares through a copied file, since revoking it would stop both. */
export function revocationOf(
  deleted: readonly Member[],
  staying: readonly Pick<Member, 'name' | 'fileToken'>[],
  reported: ReadonlyMap<string, string>,
): Revocation {
  const fileTokensOf = ({ name, fileToken }: Pick<Member, 'name' | 'fileToken'>): string[] =>
    [fileToken, reported.get(name)].filter(token => token !== undefined);
  const revoked = new Set<string>();
  const warnings = new Set<string>();
  for (const member of deleted.filter(({ invitation }) => invitation === null)) {
    const tokens = fileTokensOf(member).filter(token => token !== member.tokenName);
    if (member.tokenName !== null) revoked.add(member.tokenName);
    else if (tokens.length === 0)
      warnings.add(`The token of ${member.name} is unknown and stays valid; run obstandby token revoke`);
    for (const token of tokens) {
      const other = staying.find(proxy => fileTokensOf(proxy).includes(token));
      if (other === undefined) revoked.add(token);
      else warnings.add(`Token ${token} stays valid, because ${other.name} also uses it`);
    }
  }
  const tokenNames = [...revoked];
  return { tokenNames, steps: [...tokenNames.map(token => `Revoke token ${token}`), ...warnings] };
}
