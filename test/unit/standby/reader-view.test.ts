/** Invariant P6 and its mutant: a reader that behaves like the protecting standby confirms no commit. */
import { afterEach, expect, test, vi } from 'vitest';
import { failureOf } from '../../../src/base/errors.ts';
import { derivePinnedKey } from '../../../src/platform/pinned-key.ts';
import { protectionOp } from '../../../src/replica/leader/protection-messages.ts';
import { StandbyConnections } from '../../../src/replica/leader/standby-connections.ts';
import { readerIdentity, readerView } from '../../../src/standby/network/reader-view.ts';
import {
  append,
  closeSites,
  connect,
  openLog,
  password,
  serve,
  testTenant,
  verifierOf,
} from '../../support/peer-sites.ts';

vi.mock(import('../../../src/standby/network/reader-view.ts'), { spy: true });
afterEach(closeSites);

const key = derivePinnedKey('this site', 'site');

/** Logs in as the standby `oslo`, polls and acknowledges. Returns the sites that have counted. */
async function countedFor(kind: 'site' | 'reader'): Promise<string[]> {
  const counted = new Set<string>();
  const connections = new StandbyConnections({
    acked: ({ site }) => counted.add(site),
    poll: async () => ({}),
  });
  const log = await openLog();
  const end = await append(log, 'a commit');
  const tenant = Object.assign(testTenant(log), {
    acked: (peer, position) => connections.acked(peer, position),
    control: (_op, body, peer) => connections.poll(peer, body),
  });
  const directory = { find: () => tenant, verifier: () => verifierOf(password) };
  const { address } = await serve(tenant, { directory, invited: { keys: [key] } });
  const pins = [key.pin, 'f'.repeat(32)];
  const connection = await connect(address, {
    site: 'oslo',
    tls: { acceptsAnyKey: true, pins },
    credential: { kind: 'password', user: [kind, '0'.repeat(16), ...pins].join(':'), password },
  });
  const events = { onChunk() {}, onHeartbeat() {}, onEnded() {} };
  await connection.subscribe(end, log.state().proposalHistory, events);
  await failureOf(connection.control(protectionOp, {}));
  connection.ack({ flushedLsn: end.lsn, flushedScn: end.scn, appliedLsn: end.lsn, appliedScn: end.scn }, 0);
  // The response follows the acknowledgement.
  await connection.describe();
  return [...counted];
}

test("P6: a site's acknowledgement counts, and a reader's does not", async () => {
  expect([await countedFor('site'), await countedFor('reader')]).toEqual([['oslo'], []]);
});

test('P6 catches the mutant that serves a reader like a standby', async () => {
  vi.mocked(readerView).mockImplementationOnce(tenant => tenant);
  vi.mocked(readerIdentity).mockImplementationOnce(peer => peer);
  expect(await countedFor('reader')).toEqual(['oslo']);
});
