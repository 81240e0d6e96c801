/**
 * Named API tokens. The sys tenant holds their hashes. Each server checks requests against its own copy,
 * which it also keeps in a file, so tokens work without a majority and across a restart. The server that
 * creates or revokes a token asks all servers to refresh their copies; a poll catches up those that missed
 * the request.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import type { CreatedToken, TokenChange, TokenInfo, TokenScope } from '../api/cluster/token-types.ts';
import { must } from '../base/assert.ts';
import { isFatal, ObError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { expiryOf, hasExpired, withExpiry, withoutExpiry } from '../base/token-expiry.ts';
import { parseJson } from '../codec/json-bytes.ts';
import type { Disk } from '../platform/disk.ts';
import { Periodic } from '../platform/periodic.ts';
import type { Random } from '../platform/random.ts';
import type { ServicePorts } from '../platform/service-ports.ts';
import { onTick } from '../platform/tick.ts';
import { toServer } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import type { SysStore } from '../sys/sys-store.ts';
import type { StoredToken } from '../sys/token-table.ts';
import { opsCalls } from './calls.ts';
import { tokenPollMs } from './limits.ts';
import { signUpScopeOf, withTemplate } from './sign-up.ts';

export interface ApiTokensOptions extends ServicePorts {
  readonly clusterId: string;
  /** The file that holds this server's copy. */
  readonly path: string;
  readonly store: Pick<SysStore, 'apiTokens' | 'addApiToken' | 'removeApiToken'>;
  readonly calls: NodeCalls;
  /** All servers of the cluster, including this one. */
  readonly servers: () => Promise<readonly { readonly nodeId: NodeId; readonly address: string }[]>;
  readonly disk: Disk;
  readonly random: Random;
}

const fileSchema = z.object({
  clusterId: z.string(),
  tokens: z.array(
    z.object({
      name: z.string(),
      scope: z.enum(['read', 'operate']),
      hash: z.string(),
      createTime: z.number(),
    }),
  ),
});

/** A token has 256 random bits, so a fast hash without a salt is enough. */
export const hashToken = (token: string): string => createHash('sha256').update(token).digest('hex');

/** False for an `http.token`, which only one server knows. */
export const isNamedToken = (token: string): boolean => token.startsWith('obs_');

function infoOf({ name, scope, createTime, hash }: StoredToken): TokenInfo {
  const signUp = signUpScopeOf(withoutExpiry(hash));
  const reach = signUp === undefined ? { scope } : { scope: signUp.scope, template: signUp.template };
  return { name, ...reach, createTime, ...expiryOf(hash) };
}

export class ApiTokens {
  readonly #options: ApiTokensOptions;
  readonly #saves = new SerialQueue();
  #tokens: readonly StoredToken[] = [];
  /** The tokens that the file holds, as JSON. */
  #saved = '[]';
  #readsStarted = 0;
  #readApplied = 0;
  readonly #polls: Periodic;
  #stopServing: (() => void) | null = null;

  constructor(options: ApiTokensOptions) {
    this.#options = options;
    this.#polls = new Periodic(onTick(options.clock), tokenPollMs, () => this.#poll());
  }

  /** Loads this server's copy and starts to keep it current. */
  async start(): Promise<void> {
    const { disk, path, clusterId, calls } = this.#options;
    // The file is only a cache: the first poll replaces one that is unreadable or belongs to another cluster.
    const bytes = await disk.readFile(path).catch(() => undefined);
    const { data } = fileSchema.safeParse(bytes === undefined ? undefined : parseJson(bytes));
    if (data?.clusterId === clusterId) this.#tokens = data.tokens;
    this.#saved = JSON.stringify(this.#tokens);
    this.#stopServing = opsCalls.serve(calls, { 'node.refreshTokens': () => this.#refresh() });
    this.#polls.start({ runNow: true });
  }

  async stop(): Promise<void> {
    this.#stopServing?.();
    this.#stopServing = null;
    this.#polls.stop();
    await this.#saves.settled;
  }

  /** Returns the tokens that are valid now, from this server's copy. */
  get current(): readonly StoredToken[] {
    const now = this.#options.clock.wall();
    return this.#tokens
      .filter(({ hash }) => !hasExpired(hash, now))
      .map(token => ({ ...token, hash: withoutExpiry(token.hash) }));
  }

  /** All tokens of this server's copy, also the expired ones. */
  get known(): readonly TokenInfo[] {
    return this.#tokens.map(infoOf);
  }

  async list(): Promise<readonly TokenInfo[]> {
    return (await this.#options.store.apiTokens()).map(infoOf);
  }

  /** The secret leaves this server only in the response. Throws OBS_API_TOKEN_EXISTS, OBS_API_TOKENS_FULL. */
  async create(
    name: string,
    scope: TokenScope,
    expireTime?: number,
    template?: string,
  ): Promise<CreatedToken> {
    const { random } = this.#options;
    const token = `obs_${Buffer.from(random.bytes(32)).toString('base64url')}`;
    const [stored, hash] =
      scope === 'sign-up'
        ? (['read', withTemplate(hashToken(token), must(template, 'a template'), random)] as const)
        : [scope, hashToken(token)];
    return { ...(await this.add(name, stored, withExpiry(hash, expireTime))), token };
  }

  /** Accepts the token that has this hash. */
  async add(name: string, scope: StoredToken['scope'], hash: string): Promise<TokenChange> {
    const { store, clock } = this.#options;
    const stored = { name, scope, hash, createTime: clock.wall() };
    await store.addApiToken(stored);
    return { ...infoOf(stored), unconfirmed: await this.#refreshAll() };
  }

  /** Throws OBS_API_NO_SUCH_TOKEN. */
  async revoke(name: string): Promise<TokenChange> {
    const { store } = this.#options;
    const stored = (await store.apiTokens()).find(token => token.name === name);
    if (stored === undefined) throw new ObError('OBS_API_NO_SUCH_TOKEN', { name });
    await store.removeApiToken(stored.hash);
    return { ...infoOf(stored), unconfirmed: await this.#refreshAll() };
  }

  /** Returns the addresses of the servers that did not confirm. */
  async #refreshAll(): Promise<string[]> {
    const { calls, servers } = this.#options;
    const requests = (await servers()).map(({ nodeId, address }) =>
      opsCalls.ask(toServer(calls, nodeId), 'node.refreshTokens', {}).then(
        () => [],
        () => [address],
      ),
    );
    return (await Promise.all(requests)).flat();
  }

  async #poll(): Promise<void> {
    try {
      await this.#refresh();
    } catch (error) {
      if (isFatal(error) && this.#stopServing !== null) this.#options.onFatal(error);
    }
  }

  async #refresh(): Promise<void> {
    this.#readsStarted += 1;
    const read = this.#readsStarted;
    const tokens = await this.#options.store.apiTokens();
    if (this.#stopServing === null) return;
    // A slow read that started before a revocation must not bring the token back.
    if (read > this.#readApplied) {
      this.#readApplied = read;
      this.#tokens = tokens;
    }
    await this.#saves.run(() => this.#save());
  }

  async #save(): Promise<void> {
    const { disk, path, clusterId, logger } = this.#options;
    const tokens = this.#tokens;
    if (JSON.stringify(tokens) === this.#saved) return;
    try {
      await disk.replaceFile(path, Buffer.from(`${JSON.stringify({ clusterId, tokens })}\n`));
      this.#saved = JSON.stringify(tokens);
    } catch (error) {
      if (this.#saved !== '') logger.warn({ path, error: String(error) }, 'cannot save the API tokens');
      this.#saved = '';
      // The old file could bring a revoked token back after a restart.
      await disk.remove(path).catch(() => {});
    }
  }
}
