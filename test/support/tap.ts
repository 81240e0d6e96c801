/** Relays on loopback that record what passes through them. */
import { onTestFinished } from 'vitest';
import type { NetAddress } from '../../src/base/address.ts';
import { type ClientTls, type Connection, nodeNet, type ServerTls } from '../../src/platform/net.ts';

interface TapOptions {
  /** The relay terminates TLS with this key. */
  readonly server?: ServerTls;
  /** The relay connects to its target with TLS. */
  readonly client?: ClientTls;
  /** The relay closes the connections that begin with a TLS handshake. */
  readonly dropsTls?: boolean;
}

export async function tap(
  target: NetAddress,
  { server, client, dropsTls = false }: TapOptions = {},
): Promise<{ readonly address: NetAddress; readonly seen: () => string }> {
  let seen = '';
  const relay = (inner: Connection): void => {
    const opening = nodeNet.connect(target, { timeoutMs: 60_000, ...(client && { tls: client }) });
    let isFirst = true;
    inner.onData(bytes => {
      const copy = Buffer.from(bytes);
      seen += copy.toString('latin1');
      if (dropsTls && isFirst && copy[0] === 0x16) inner.destroy();
      else void opening.then(outer => outer.write([copy]));
      isFirst = false;
    });
    void opening.then(outer => {
      outer.onData(bytes => {
        seen += Buffer.from(bytes).toString('latin1');
        inner.write([Buffer.from(bytes)]);
      });
      outer.onClose(() => inner.end());
      inner.onClose(() => outer.destroy());
    });
  };
  const options = { connectionsMax: 100, ...(server && { tls: server }) };
  const listener = await nodeNet.listen({ host: '127.0.0.1', port: 0 }, options, relay);
  onTestFinished(() => void listener.close());
  return { address: listener.address, seen: () => seen };
}
