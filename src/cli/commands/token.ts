/** `obstandby token create|list|revoke`: manages a cluster's named API tokens and its tenants' tokens. */
import { Option } from 'commander';
import { type TokenInfo, type TokenScope, tokenScopes } from '../../api/cluster/token-types.ts';
import type { CopiesRevocation } from '../../api/site/catalogue-types.ts';
import { isObError } from '../../base/errors.ts';
import { countText } from '../../base/quantities.ts';
import { timeText } from '../../client/time-text.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { table } from '../output.ts';
import { addTenantOptions, forTenants, type TenantOptions } from '../batch/tenant-tokens.ts';
import { durationMs } from '../options/times.ts';
import { makeOutputPrivate } from '../private-output.ts';

interface CreateOptions extends TenantOptions {
  readonly scope: TokenScope;
  readonly template?: string;
  readonly readOnly?: boolean;
  readonly valid?: string;
}

const expiryText = ({ expireTime }: { readonly expireTime?: number }, before = ''): string =>
  expireTime === undefined ? '' : before + timeText(expireTime);

const scopeText = ({ scope, template }: TokenInfo): string =>
  template === undefined ? scope : `${scope} (template ${template})`;

export function addToken(program: CliCommand): void {
  const token = program
    .command('token')
    .description('Manage tokens for the API, and for libSQL clients of a tenant');

  addTenantOptions(withTarget(token.command('create')))
    .argument('<name>', 'identifies the token in lists and audit records')
    .description(
      'Create a token for the API of all servers, or for libSQL clients of a tenant, and print it once',
    )
    .addOption(
      new Option(
        '--scope <scope>',
        'read: metrics and status; operate: everything; sign-up: only create tenants from --template',
      )
        .choices(tokenScopes)
        .default('read')
        .conflicts(['tenant', 'allTenants']),
    )
    .addOption(
      new Option('--template <tenant>', 'the only tenant that a sign-up token may copy').conflicts([
        'tenant',
        'allTenants',
      ]),
    )
    .option('--read-only', "a tenant's token cannot write")
    .option('--valid <time>', 'how long it can be used, such as 90d (default: until it is revoked)')
    .examples(
      'token create prometheus --scope read --config site-a.yaml > prometheus.token',
      'token create backend --scope sign-up --template starter',
      'token create app --tenant shop --config site-a.yaml',
      'token create app --all-tenants --config site-a.yaml > tokens.tsv',
    )
    .runOnServer(async ({ api, output }, name: string, options: CreateOptions) => {
      const readOnly = options.readOnly === true;
      const validity = options.valid === undefined ? {} : { validMs: durationMs(options.valid) };
      makeOutputPrivate();
      const code = await forTenants({ api, output }, options, 'OBS_LIBSQL_TOKEN_EXISTS', async tenant => {
        const made = await api.call('tenant-token-create', { tenant, name, readOnly, ...validity });
        return [{ value: made, text: made.token }];
      });
      if (code !== undefined) return code;
      if (readOnly) throw usageError('--read-only needs --tenant or --all-tenants');
      const { scope, template } = options;
      if ((scope === 'sign-up') !== (template !== undefined))
        throw usageError('specify --scope sign-up and --template together');
      const created = await api.call('token-create', { name, scope, template, ...validity });
      output.note(
        `Created token '${name}' with scope ${scopeText(created)}${expiryText(created, ', valid until ')}. It cannot be shown again.`,
      );
      if (created.unconfirmed.length > 0)
        output.note(`Servers that may not accept it yet: ${created.unconfirmed.join(', ')}`);
      output.result({ ok: true, ...created }, created.token);
      return exitCodes.done;
    });

  addTenantOptions(withTarget(token.command('list')))
    .description('List the tokens by name and scope')
    .examples('token list --config site-a.yaml')
    .runOnServer(async ({ api, output }, options: TenantOptions) => {
      const code = await forTenants({ api, output }, options, null, async tenant =>
        (await api.call('tenant-token-list', { tenant })).map(each => ({
          value: { tenant, ...each },
          text: `${each.name}\t${each.readOnly ? 'read-only' : 'read-write'}${expiryText(each, '\t')}`,
        })),
      );
      if (code !== undefined) return code;
      const tokens = await api.call('token-list', {});
      const rows = tokens.map(each => [
        each.name,
        scopeText(each),
        timeText(each.createTime),
        expiryText(each),
      ]);
      const none = 'There are no named tokens. To create one: obstandby token create NAME';
      output.result(
        { ok: true, tokens },
        rows.length === 0 ? none : table(['NAME', 'SCOPE', 'CREATED', 'EXPIRES'], rows),
      );
      return exitCodes.done;
    });

  addTenantOptions(withTarget(token.command('revoke')))
    .argument('<name>')
    .description('Revoke a token and end the sessions that it opened')
    .examples(
      'token revoke prometheus --config site-a.yaml',
      'token revoke app --tenant shop --config site-a.yaml',
    )
    .runOnServer(
      async (context, name: string, options: TenantOptions) =>
        (await revokeTenantToken(context, name, options)) ?? revokeApiToken(context, name),
    );
}

const unconfirmedText = (copies: readonly string[]): string =>
  `Not confirmed by: ${copies.join('; ')}. The token may still work there, or come back from there.`;

/** Returns undefined if the options select no tenant. */
function revokeTenantToken(
  context: CommandContext,
  name: string,
  options: TenantOptions,
): Promise<number | undefined> {
  const { api, output } = context;
  const only = options.tenant ?? null;
  let copies: CopiesRevocation | undefined;
  let isFound = false;
  const revoke = async (tenant: string): Promise<{ value: object; text: string }[]> => {
    try {
      await api.call('tenant-token-revoke', { tenant, name });
    } catch (error) {
      if (only === null || !isObError(error, 'OBS_SERVER_NO_SUCH_TENANT')) throw error;
      copies = await revokeInCopies(context, tenant, name);
      if (copies.dropped.length === 0) throw error;
    }
    isFound = true;
    return [{ value: { tenant, name }, text: `Revoked token '${name}'.` }];
  };
  return forTenants(context, options, 'OBS_LIBSQL_NO_SUCH_TOKEN', revoke, async () => {
    const { dropped, unconfirmedCopies: left } = copies ?? (await revokeInCopies(context, only, name));
    if (!isFound) output.note(`Warning: no token named '${name}' was removed from a tenant in use.`);
    if (dropped.length > 0)
      output.note(
        `A token of that name will not come back with ${countText(dropped.length, 'dropped tenant')}.`,
      );
    if (left.length > 0) output.note(`${unconfirmedText(left)} See obstandby status there.`);
    return left;
  });
}

/** The primaries have already revoked the token, so a failure here leaves the command incomplete. */
async function revokeInCopies(
  { api }: CommandContext,
  tenant: string | null,
  name: string,
): Promise<CopiesRevocation> {
  try {
    return await api.call('tenant-token-revoke-copies', { tenant, name });
  } catch (error) {
    if (!isObError(error)) throw error;
    return { dropped: [], unconfirmedCopies: [`standbys and dropped tenants (${error.message})`] };
  }
}

async function revokeApiToken({ api, output }: CommandContext, name: string): Promise<number> {
  const revoked = await api.call('token-revoke', { name });
  const { unconfirmed, unconfirmedCopies = [] } = revoked;
  const rest: string[] = [];
  if (unconfirmed.length > 0)
    rest.push(
      `These servers did not confirm, and may accept it until they reach the root service: ${unconfirmed.join(', ')}`,
    );
  if (unconfirmedCopies.length > 0)
    rest.push(
      `${unconfirmedText(unconfirmedCopies)} This site keeps trying. At a site that it cannot reach, run: obstandby token revoke ${name}`,
    );
  if (name.startsWith('proxy-'))
    output.note("Each site admits an invited proxy by itself. Revoke the proxy's token at every site.");
  output.result({ ok: true, ...revoked }, [`Revoked token '${name}'.`, ...rest]);
  return rest.length === 0 ? exitCodes.done : exitCodes.incomplete;
}
