/**
 * Encrypts the bodies that hold credentials or change the site with `secret.key`, on their way to another
 * server. A server's calls to itself stay plain.
 *
 * TLS does not make this redundant. A link proves only the cluster secret, which an arbiter has too. And
 * where certificate files replace the derived key, the holder of any trusted certificate can relay the
 * handshake and read the frames. So it must never accept such a body unencrypted.
 */
import { ObError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import type { NodeCalls } from './node-calls.ts';
import type { SecretBox } from './secret-box.ts';

type Fields = Readonly<Record<string, unknown>>;

/** Divides a body into the text that is encrypted and the fields that stay beside it. */
interface Form {
  readonly context: string;
  split(body: unknown): [secret: string, rest?: Fields];
  join(secret: string, rest: Fields): unknown;
}

const text = (context: string): Form => ({ context, split: body => [String(body)], join: secret => secret });

const whole = (context: string): Form => ({
  context,
  split: body => [JSON.stringify(body)],
  join: secret => JSON.parse(secret) as unknown,
});

const wrapped = (context: string): Form => ({
  context,
  split: value => [JSON.stringify({ value })],
  join: secret => (JSON.parse(secret) as Fields)['value'],
});

/** The value of one field is encrypted. */
const valueOf = (context: string, name: string): Form => ({
  context,
  split: body => {
    const { [name]: value, ...rest } = body as Fields;
    return [JSON.stringify(value), rest];
  },
  join: (secret, rest) => ({ ...rest, [name]: JSON.parse(secret) as unknown }),
});

/** An object with those fields is encrypted. */
const fields = (context: string, ...names: string[]): Form => ({
  context,
  split: body => {
    const entries = Object.entries(body as Fields);
    const part = (isSecret: boolean): Fields =>
      Object.fromEntries(entries.filter(([name]) => names.includes(name) === isSecret));
    return [JSON.stringify(part(true)), part(false)];
  },
  join: (secret, rest) => ({ ...rest, ...(JSON.parse(secret) as Fields) }),
});

const both = (form: Form) => ({ request: form, response: form });
const cold = 'propose confirm release replica standby primary visits vouch fence poll give site'.split(' ');

const forms = new Map<string, { readonly request?: Form; readonly response?: Form }>([
  ...cold.map(name => [`cold.${name}`, both(wrapped('cold'))] as const),
  ['site.pairedSites', both(wrapped('invitation'))],
  ['site.admit', both(wrapped('invitation'))],
  ['site.invitation', { response: wrapped('invitation') }],
  ['site.secret', { response: whole('site secret') }],
  ['site.keys', { response: whole('site key exchange') }],
  ['site.storeKeys', { request: whole('site key exchange') }],
  ['catalogue.keys', both(whole('archive location'))],
  ['catalogue.backup', { request: valueOf('archive location', 'location') }],
  ['catalogue.users', { request: valueOf('archive location', 'location') }],
  ['tenant.finish', { request: fields('root order', 'rootPassword') }],
  ['tenant.copy', { request: valueOf('root order', 'request') }],
  ['tenant.reinstate', { request: fields('root order', 'source') }],
  ['tenant.rewind', { request: fields('root order', 'source') }],
  ['tenant.users', both(wrapped('users'))],
  ['node.operate', { request: fields('operation', 'verb', 'parameters') }],
  ['sys.store', { request: text('sys request'), response: text('sys reply') }],
  ['sys.read', both(text('sys read'))],
]);

export function sealedCalls(links: Required<NodeCalls>, self: NodeId, box: SecretBox): NodeCalls {
  const seal = (form: Form | undefined, body: unknown): unknown => {
    if (form === undefined) return body;
    const [secret, rest] = form.split(body);
    return { ...rest, sealed: Buffer.from(box.seal(secret, form.context)).toString('base64') };
  };
  /** Throws OBS_NODE_BAD_REQUEST or OBS_SERVER_SECRET_KEY. */
  const open = (form: Form | undefined, body: unknown): unknown => {
    if (form === undefined) return body;
    const { sealed, ...rest } = (body ?? {}) as Fields;
    if (typeof sealed !== 'string')
      throw new ObError('OBS_NODE_BAD_REQUEST', { what: `the ${form.context} is not encrypted` });
    return form.join(box.open(Buffer.from(sealed, 'base64'), form.context), rest);
  };
  return {
    request(to, name, body, options) {
      const form = forms.get(name);
      if (form === undefined || to === self) return links.request(to, name, body, options);
      return links.request(to, name, seal(form.request, body), options).then(got => open(form.response, got));
    },
    onRequest(name, handler) {
      const form = forms.get(name);
      if (form === undefined) return links.onRequest(name, handler);
      return links.onRequest(name, async (body, from, progress) => {
        if (from.nodeId === self) return handler(body, from, progress);
        return seal(form.response, await handler(open(form.request, body), from, progress));
      });
    },
    requestAt: (...call) => links.requestAt(...call),
    isSilent: node => links.isSilent(node),
  };
}
