import { expect, test } from 'vitest';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { decryptJson, encryptJson } from '../../../../src/rpc/encrypted-json.ts';
import { SecretBox } from '../../../../src/rpc/secret-box.ts';
import { EncryptedCalls } from '../../../../src/server/wiring/encrypted-calls.ts';

const box = new SecretBox(nodeRandom.bytes(32), nodeRandom);
const calls = new EncryptedCalls(box);

const user = { user: 'site:1' };
const admission = { op: 'admit-proxy', user: 'site:1', from: 'b', request: {} };
const proxy = { name: 'proxy', hash: 'ab', known: [] };
const verifier = { id: '1', storedKey: 'ab', serverKey: 'cd' };
const copy = { name: 'shop', incarnation: 'i' };

/** In a body, `sealed` stands for the encrypted form of its value. */
const encode = (context: string, body: object | null) =>
  body !== null && 'sealed' in body ? { ...body, sealed: encryptJson(box, context, body.sealed) } : body;
const decode = (context: string, body: { sealed?: string } | null) =>
  body?.sealed === undefined ? body : { ...body, sealed: decryptJson(box, context, body.sealed) };

test.for([
  ['cold.site', 'cold', ['b', {}], { sealed: { value: ['b', {}] } }, 1, { sealed: { value: 1 } }],
  ['cold.poll', 'cold', null, { sealed: { value: null } }, undefined, { sealed: {} }],
  ['site.admit', 'invitation', admission, { sealed: { value: admission } }, {}, { sealed: { value: {} } }],
  ['site.pairedSites', 'invitation', proxy, { sealed: { value: proxy } }, {}, { sealed: { value: {} } }],
  ['site.invitation', 'invitation', user, user, verifier, { sealed: { value: verifier } }],
  ['site.secret', 'site secret', user, user, { secret: null }, { sealed: { secret: null } }],
  ['catalogue.keys', 'archive location', 's3://a', { sealed: 's3://a' }, 's3://b', { sealed: 's3://b' }],
  ['catalogue.users', 'archive location', ['/a', copy], { ...copy, sealed: '/a' }, null, null],
] as const)(
  '%s has the bodies of release 0.4.0',
  async ([op, context, request, sent, response, returned]) => {
    const send = async (_op, body) => {
      expect(decode(context, body)).toEqual(sent);
      return encode(context, returned);
    };
    expect(await calls.ask(send, op, request)).toEqual(response);

    const handlers = new Map();
    calls.serve({ onRequest: (name, handler) => handlers.set(name, handler) }, op, async received => {
      expect(received).toEqual(request);
      return response;
    });
    expect(decode(context, await handlers.get(op)(encode(context, sent)))).toEqual(returned);
  },
);

test('a body that was encrypted for another purpose is refused', async () => {
  const send = async () => encode('invitation', { sealed: { value: 1 } });
  await expect(calls.ask(send, 'cold.poll', null)).rejects.toMatchObject({ code: 'OBS_SERVER_SECRET_KEY' });
});
