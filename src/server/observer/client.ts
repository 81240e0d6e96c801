/** A site's observer client: JSON over HTTPS. Both ends derive a key and token from the observer's secret. */
import { createHmac } from 'node:crypto';
import { Agent, request } from 'node:https';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { parseAddress } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { codeOf } from '../../platform/disk.ts';
import { derivePinnedKey } from '../../platform/pinned-key.ts';
import { hasPin } from '../../platform/pinned-tls.ts';
import type { ProcessLink, ProcessRoute } from '../../ops/auto-failover/observer-link.ts';
import { answerSchema } from '../../role/observer/protocol.ts';

/** An answer may have every waiver. */
const answerBytesMax = 64 * 1024 * 1024;
const notTheObserver = 'it is not an observer with this secret';

export const observerToken = (secret: string): string =>
  createHmac('sha256', secret).update('obstandby observer token').digest('hex');

export function connectObserver({ address, secret }: ProcessRoute): ProcessLink {
  const { pin } = derivePinnedKey(secret, 'observer');
  // The observer is known by its key, not by a CA. A resumed session would not show the key.
  const agent = new Agent({
    keepAlive: true,
    rejectUnauthorized: false,
    maxCachedSessions: 0,
    minVersion: 'TLSv1.3',
  });
  const verified = new WeakSet<Socket>();
  const refused = (why: string): ObError => new ObError('OBS_FAILOVER_OBSERVER_REFUSED', { address, why });
  const send = (path: string, body: object, signal: AbortSignal): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const headers = {
        authorization: `Bearer ${observerToken(secret)}`,
        'content-type': 'application/json',
      };
      const sent = request(
        { ...parseAddress(address), path, method: 'POST', headers, agent, signal },
        response => {
          const chunks: Buffer[] = [];
          let bytes = 0;
          response.on('error', reject).on('data', (chunk: Buffer) => {
            bytes += chunk.length;
            if (bytes > answerBytesMax) response.destroy(refused('its answer is too large'));
            else chunks.push(chunk);
          });
          response.on('end', () => {
            const text = Buffer.concat(chunks).toString();
            if (response.statusCode === 200) resolve(Promise.resolve(text).then(JSON.parse));
            else reject(refused(text.slice(0, 200).trim()));
          });
        },
      );
      // Nothing is written before `end`, so only the holder of the key sees the token.
      sent.on('error', reject).once('socket', socket => {
        if (verified.has(socket)) return void sent.end(JSON.stringify(body));
        socket.once('secureConnect', () => {
          if (!hasPin(socket as TLSSocket, [pin])) return void sent.destroy(refused(notTheObserver));
          verified.add(socket);
          sent.end(JSON.stringify(body));
        });
      });
    });
  const post = async (path: string, body: object, timeoutMs: number): Promise<unknown> => {
    const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
    try {
      return await send(path, body, signal);
    } catch (error) {
      if (isObError(error)) throw error;
      const code = codeOf(error) ?? String(error);
      if (/SSL|EPROTO/.test(code)) throw refused(notTheObserver);
      const why = signal.aborted ? `no answer within ${Math.ceil(timeoutMs)} ms` : code;
      throw new ObError('OBS_FAILOVER_OBSERVER_UNREACHABLE', { address, why }, error);
    }
  };
  return {
    probe: async timeoutMs => void (await post('/probe', {}, timeoutMs)),
    register: async (enrolment, timeoutMs) => void (await post('/register', enrolment, timeoutMs)),
    renew: async (renewal, timeoutMs) => {
      const answer = answerSchema.safeParse(await post('/renew', renewal, timeoutMs));
      if (!answer.success) throw refused('its answer is malformed');
      return answer.data;
    },
    close: () => agent.destroy(),
  };
}
