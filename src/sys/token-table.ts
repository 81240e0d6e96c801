/** The API tokens in the sys tenant. Only their hashes are stored. */
import { ObError } from '../base/errors.ts';
import { apiTokensMax } from '../base/limits.ts';
import type { PolledQueries } from './polled-queries.ts';
import type { SysSession } from './sys-session.ts';

export interface StoredToken {
  readonly name: string;
  readonly scope: 'read' | 'operate';
  /** The SHA-256 of the secret, in hex. It is stored with the suffix of `withExpiry`. */
  readonly hash: string;
  readonly createTime: number;
}

export async function readTokens(session: Pick<PolledQueries, 'query'>): Promise<StoredToken[]> {
  const rows = await session.query('SELECT * FROM __obs_api_token ORDER BY name');
  return rows.map(row => ({
    name: String(row['name']),
    scope: row['scope'] === 'operate' ? 'operate' : 'read',
    hash: String(row['hash']),
    createTime: Number(row['create_time']),
  }));
}

export function insertToken(session: SysSession, token: StoredToken): Promise<void> {
  const { name, scope, hash, createTime } = token;
  return session.changeFor([], async ({ query, write }) => {
    const [taken] = await query('SELECT hash FROM __obs_api_token WHERE name = ?', name);
    if (taken?.['hash'] === hash) return;
    if (taken !== undefined) throw new ObError('OBS_API_TOKEN_EXISTS', { name });
    const [tokens] = await query('SELECT count(*) >= ? AS is_full FROM __obs_api_token', apiTokensMax);
    if (Number(tokens?.['is_full']) === 1) throw new ObError('OBS_API_TOKENS_FULL', { max: apiTokensMax });
    write(
      'INSERT INTO __obs_api_token (name, scope, hash, create_time) VALUES (?, ?, ?, ?)',
      name,
      scope,
      hash,
      createTime,
    );
  });
}

export async function deleteToken(session: SysSession, hash: string): Promise<void> {
  await session.run('DELETE FROM __obs_api_token WHERE hash = ?', hash);
}
