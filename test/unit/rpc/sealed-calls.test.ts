import { expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../src/base/scalars.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { decryptJson, encryptJson } from '../../../src/rpc/encrypted-json.ts';
import type { NodeCalls, RequestHandler } from '../../../src/rpc/node-calls.ts';
import { sealedCalls } from '../../../src/rpc/sealed-calls.ts';
import { SecretBox } from '../../../src/rpc/secret-box.ts';

const box = new SecretBox(nodeRandom.bytes(32), nodeRandom);
const [self, other] = [nodeId('self'), nodeId('other')];

/** Makes a call whose response on the wire is `returned`. */
async function ask(to: NodeId, name: string, request: unknown, returned: unknown) {
  let sent: unknown;
  const links = { request: async (_to: NodeId, _name: string, body: unknown) => ((sent = body), returned) };
  const response = await sealedCalls(links as unknown as Required<NodeCalls>, self, box).request(
    to,
    name,
    request,
  );
  return { sent, response };
}

/** Serves a call whose request on the wire is `sent`. */
async function serve(from: NodeId, name: string, sent: unknown, response: unknown) {
  let [handler, request]: [RequestHandler | undefined, unknown] = [undefined, undefined];
  const links = { onRequest: (_name: string, given: RequestHandler) => (handler = given) };
  sealedCalls(links as unknown as Required<NodeCalls>, self, box).onRequest(name, async body => {
    request = body;
    return response;
  });
  const returned = await (handler as unknown as RequestHandler)(
    sent,
    { nodeId: from, address: '' },
    () => {},
  );
  return { request, returned };
}

/** In a body of the table below, `sealed` stands for the encrypted form of its value. */
const isSealed = (body: unknown): body is { sealed: string } => Object.hasOwn(Object(body), 'sealed');
const encode = (context: string, body: unknown) =>
  isSealed(body) ? { ...body, sealed: encryptJson(box, context, body.sealed) } : body;
const decode = (context: string, body: unknown) =>
  isSealed(body) ? { ...body, sealed: decryptJson(box, context, body.sealed) } : body;

const [one, id, copy] = [{ a: 1 }, { tenantId: 1_002 }, { name: 'shop', incarnation: 'i' }];
const wrapped = { sealed: { value: one } };
const [password, source] = [{ rootPassword: 'hush' }, { source: 'PASSWORD=hush' }];
const operation = { verb: 'site', parameters: [] };
const cold = 'propose confirm release replica standby primary visits vouch fence give site'.split(' ');

/** The name and the context, then the request and the response, each plain and as 0.8.0 has it. */
const released: [string, string, unknown, unknown, unknown, unknown][] = [
  ...cold.map((name): (typeof released)[number] => [`cold.${name}`, 'cold', one, wrapped, one, wrapped]),
  ['cold.poll', 'cold', null, { sealed: { value: null } }, undefined, { sealed: {} }],
  ['site.admit', 'invitation', one, wrapped, one, wrapped],
  ['site.pairedSites', 'invitation', one, wrapped, one, wrapped],
  ['site.invitation', 'invitation', one, one, one, wrapped],
  ['site.secret', 'site secret', one, one, { secret: null }, { sealed: { secret: null } }],
  ['site.keys', 'site key exchange', {}, {}, one, { sealed: one }],
  ['site.storeKeys', 'site key exchange', one, { sealed: one }, one, one],
  ['catalogue.keys', 'archive location', 's3://a', { sealed: 's3://a' }, 's3://b', { sealed: 's3://b' }],
  ['catalogue.backup', 'archive location', { ...one, location: '/a' }, { ...one, sealed: '/a' }, null, null],
  ['catalogue.users', 'archive location', { ...copy, location: '/a' }, { ...copy, sealed: '/a' }, null, null],
  ['tenant.finish', 'root order', { ...id, ...password }, { ...id, sealed: password }, null, null],
  ['tenant.copy', 'root order', { ...one, request: source }, { ...one, sealed: source }, one, one],
  ['tenant.reinstate', 'root order', { ...id, ...source }, { ...id, sealed: source }, one, one],
  ['tenant.rewind', 'root order', { ...id, ...source }, { ...id, sealed: source }, one, one],
  [
    'node.operate',
    'operation',
    { ...operation, resultId: 'r' },
    { resultId: 'r', sealed: operation },
    one,
    one,
  ],
  ['sys.read', 'sys read', '{"a":1}', { sealed: one }, '{"a":1}', { sealed: one }],
  ['sys.store', 'sys request', '{"a":1}', { sealed: one }, 'null', { sealed: null }],
  ['root.report', '', one, one, one, one],
];

test.for(released)(
  '%s has the bodies of release 0.8.0',
  async ([name, context, request, sent, response, returned]) => {
    const replyContext = name === 'sys.store' ? 'sys reply' : context;
    const asked = await ask(other, name, request, encode(replyContext, returned));
    expect([decode(context, asked.sent), asked.response]).toEqual([sent, response]);
    const served = await serve(other, name, encode(context, sent), response);
    expect([served.request, decode(replyContext, served.returned)]).toEqual([request, returned]);
  },
);

test('a holder of the cluster secret alone can neither send these bodies nor answer with them', async () => {
  const refusal = { code: 'OBS_NODE_BAD_REQUEST' };
  for (const [name, , request, sent, response, returned] of released) {
    if (isSealed(sent))
      await expect(serve(other, name, request, response), name).rejects.toMatchObject(refusal);
    if (isSealed(returned))
      await expect(ask(other, name, request, response), name).rejects.toMatchObject(refusal);
  }
});

test('a call of a server to itself is not encrypted', async () => {
  for (const [name, , request, , response] of released) {
    expect(await ask(self, name, request, response), name).toEqual({ sent: request, response });
    expect(await serve(self, name, request, response), name).toEqual({ request, returned: response });
  }
});

test('a body that was encrypted for another purpose, or with another key, is refused', async () => {
  const refusal = { code: 'OBS_SERVER_SECRET_KEY' };
  await expect(ask(other, 'cold.poll', null, encode('invitation', wrapped))).rejects.toMatchObject(refusal);
  const sealed = encryptJson(new SecretBox(nodeRandom.bytes(32), nodeRandom), 'sys request', one);
  await expect(serve(other, 'sys.store', { sealed }, 'null')).rejects.toMatchObject(refusal);
});
