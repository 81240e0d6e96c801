import { expect, test } from 'vitest';
import {
  invitationText,
  invitedUser,
  parseInvitation,
} from '../../../../../src/ops/site/pairing/invitation-text.ts';
import { Invitations } from '../../../../../src/ops/site/pairing/invitations.ts';
import { invitationKeepMs, invitationsMax } from '../../../../../src/ops/site/limits.ts';
import { SiteStore } from '../../../../../src/ops/site/site-store.ts';
import { nodeRandom } from '../../../../../src/platform/random.ts';
import { SecretBox } from '../../../../../src/rpc/secret-box.ts';
import { readSharedKey } from '../../../../../src/server/joining/private-file.ts';

const box = new SecretBox(new Uint8Array(32), nodeRandom);
const codeOf = result =>
  result.then(
    () => 'ok',
    error => error.code,
  );
const asSite = digit => ({ kind: 'site', claim: digit.repeat(64), pin: digit.repeat(32) });

/** A sys tenant with one row. `lead` starts a new leader of the root service on it. */
function site(ports = {}) {
  const world = { nowMs: 0, rows: [], losesResponse: false };
  const session = {
    query: async () => world.rows,
    run: async (_, sealed) => {
      world.rows = [{ sealed }];
      if (world.losesResponse) throw new Error('the leadership ended');
    },
  };
  world.lead = async () => {
    world.store = new SiteStore(session, box);
    await world.store.load();
    world.root = new Invitations({
      store: world.store,
      ports: {
        name: 'a',
        pin: 'a'.repeat(32),
        advertise: () => '10.0.0.1:2882',
        cluster: null,
        record() {},
        ...ports,
      },
      clock: { wall: () => world.nowMs * 1_000 },
      random: nodeRandom,
      logger: { info() {} },
    });
    return world;
  };
  world.invite = async (invitee = 'b', kind = 'site') =>
    parseInvitation((await world.root.invite({ kind, invitee, validMs: 1_000 })).invitation);
  world.redeem = (invitation, request) => world.root.redeem(invitedUser(invitation), request, '10.0.0.2');
  return world.lead();
}

test('of two racing uses one wins, and only the winner can repeat it, also after the expiry', async () => {
  const a = await site();
  const invitation = await a.invite();
  const [first, second] = ['1', '2'].map(digit => a.redeem(invitation, asSite(digit)));
  expect(await Promise.all([first, second].map(codeOf))).toEqual(['ok', 'OBS_INVITATION_USED']);
  a.nowMs = 5_000;
  expect(await a.redeem(invitation, asSite('1'))).toEqual(await first);
  expect(a.store.state.pairings).toMatchObject([{ site: 'b', secret: (await first).secret }]);
  a.nowMs += invitationKeepMs;
  expect(await codeOf(a.redeem(invitation, asSite('1')))).toBe('OBS_INVITATION_UNKNOWN');
});

test('an invited site is paired in both directions', async () => {
  const a = await site();
  await a.redeem(await a.invite(), asSite('1'));
  expect(a.store.state.pairings).toMatchObject([{ isMutual: true }]);
});

test('the next leader knows a use whose response was lost', async () => {
  const a = await site();
  const invitation = await a.invite();
  a.losesResponse = true;
  await expect(a.redeem(invitation, asSite('1'))).rejects.toThrow('the leadership ended');
  a.losesResponse = false;
  await a.lead();
  expect(await codeOf(a.redeem(invitation, asSite('2')))).toBe('OBS_INVITATION_USED');
  expect(await a.redeem(invitation, asSite('1'))).toEqual({ secret: a.store.state.pairings[0].secret });
});

test('stores neither the secret nor the claim', async () => {
  const a = await site();
  const invitation = await a.invite();
  await a.redeem(invitation, asSite('1'));
  for (const secret of [invitation.secret, asSite('1').claim])
    expect(JSON.stringify(a.store.state)).not.toContain(secret);
});

test('a repeat does not bring back a pairing that was ended', async () => {
  const a = await site();
  const invitation = await a.invite();
  await a.redeem(invitation, asSite('1'));
  await a.store.update(() => ({ pairings: [] }));
  expect(await codeOf(a.redeem(invitation, asSite('1')))).toBe('OBS_INVITATION_USED');
});

test('a refused use leaves the invitation open, and no use replaces a pairing', async () => {
  const a = await site();
  const [one, two] = [await a.invite(), await a.invite()];
  expect(await codeOf(a.redeem(one, { kind: 'proxy', claim: '1'.repeat(64) }))).toBe(
    'OBS_INVITATION_WRONG_KIND',
  );
  expect(await codeOf(a.redeem(one, { kind: 'site' }))).toBe('OBS_PEER_BAD_REQUEST');
  await a.redeem(one, asSite('2'));
  expect(await codeOf(a.redeem(two, asSite('3')))).toBe('OBS_INVITATION_REFUSED');
  expect(await codeOf(a.invite('b'))).toBe('OBS_INVITATION_REFUSED');
  expect(await codeOf(a.invite('zone2', 'server'))).toBe('OBS_CLUSTER_OF_ONE');
  expect((await a.root.invitations()).map(({ state }) => state)).toEqual(['used', 'open']);
  a.nowMs = 1_000;
  expect(await codeOf(a.redeem(two, asSite('3')))).toBe('OBS_INVITATION_EXPIRED');
});

test('a site that has lost its shared key leaves the invitation open', async () => {
  const file = `${import.meta.dirname}/missing.key`;
  const a = await site({ sharedKey: { file, read: () => readSharedKey(file) } });
  expect(await codeOf(a.redeem(await a.invite(), asSite('1')))).toBe('OBS_ARCHIVE_KEY_FILE');
  expect(await a.root.invitations()).toMatchObject([{ state: 'open' }]);
  expect(a.store.state.pairings).toEqual([]);
});

test('a proxy waits for a site that is invited', async () => {
  const a = await site();
  await a.invite();
  const request = { kind: 'proxy', claim: '1'.repeat(64) };
  expect(await codeOf(a.redeem(await a.invite('app', 'proxy'), request))).toBe('OBS_INVITATION_SITE_PENDING');
});

test('the number of invitations is bounded, and only an open one is never displaced', async () => {
  const a = await site();
  for (let count = 0; count < invitationsMax; count += 1) await a.invite();
  expect(await codeOf(a.invite())).toBe('OBS_INVITATION_REFUSED');
  a.nowMs = 1_000;
  await a.invite();
  expect(await a.root.invitations()).toHaveLength(invitationsMax);
});

test('the text survives line breaks, and no wrong or missing character', async () => {
  const invitation = await (await site()).invite();
  const text = invitationText(invitation);
  expect(parseInvitation(` ${text.replaceAll(/.{60}/g, '$&\r\n')}\n`)).toEqual(invitation);
  for (let at = 0; at < text.length; at += 1)
    for (const instead of ['', text[at] === 'a' ? 'b' : 'a'])
      expect(() => parseInvitation(text.slice(0, at) + instead + text.slice(at + 1))).toThrow('mistyped');
});

test('only a site or a server that uses its invitation up learns notify.url', async () => {
  const url = 'https://chat.example/s3cret';
  const a = await site({ notifyUrl: () => url, cluster: { secret: 's', settings: {} } });
  const checked = async kind => a.redeem(await a.invite(kind, kind), { kind: 'check' });
  for (const kind of ['site', 'server', 'proxy', 'observer'])
    expect(JSON.stringify(await checked(kind))).not.toContain(url);
  expect(await a.redeem(await a.invite(), asSite('1'))).toMatchObject({ notifyUrl: url });
  const asServer = { kind: 'server', claim: '1'.repeat(64), address: null };
  expect(await a.redeem(await a.invite('z2', 'server'), asServer)).toMatchObject({
    settings: { notify: { url } },
  });
});
