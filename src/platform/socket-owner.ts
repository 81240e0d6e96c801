/** Identifies the user at the other end of a loopback TCP connection, from Linux's socket tables. */
import { readFile } from 'node:fs/promises';
import { SocketAddress } from 'node:net';
import { endianness } from 'node:os';

/** As the server's socket reports them; undefined once it is closed. */
export interface SocketEnds {
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
}

/** The kernel can skip a row while other sockets open and close. */
const readsMax = 3;

/** Returns the uid that owns the client's socket, or null if it is closed or there are no socket tables. */
export async function peerUid(ends: SocketEnds): Promise<number | null> {
  for (let read = 0; read < readsMax; read++) {
    for (const path of ['/proc/net/tcp', '/proc/net/tcp6']) {
      const uid = peerUidIn(await readFile(path, 'latin1').catch(() => ''), ends);
      if (uid !== null) return uid;
    }
  }
  return null;
}

/** Looks the client's socket up in one table. Its local end is the server's remote end. */
export function peerUidIn(table: string, ends: SocketEnds): number | null {
  for (const line of table.split('\n')) {
    const [, local = '', remote = '', state, , , , uid, , inode] = line.trim().split(/\s+/);
    // A socket that its process has closed has no inode and may be listed as root's. 01 is ESTABLISHED.
    if (state !== '01' || inode === '0') continue;
    if (isEnd(local, ends.remoteAddress, ends.remotePort) && isEnd(remote, ends.localAddress, ends.localPort))
      return Number(uid);
  }
  return null;
}

/** `listed` is ADDRESS:PORT in hexadecimal. The address consists of 32-bit words in native byte order. */
function isEnd(listed: string, address: string | undefined, port: number | undefined): boolean {
  const [words = '', listedPort = ''] = listed.split(':');
  if (address === undefined || Number.parseInt(listedPort, 16) !== port) return false;
  const bytes = Buffer.from(words, 'hex');
  if (endianness() === 'LE') bytes.swap32();
  const groups = bytes.toString('hex').replaceAll(/(.{4})(?!$)/g, '$1:');
  const text =
    bytes.length === 4 ? bytes.join('.') : new SocketAddress({ address: groups, family: 'ipv6' }).address;
  return unmapped(text) === unmapped(address);
}

/** Either end may be an IPv6 socket that carries IPv4. */
const unmapped = (address: string): string => address.replace(/^::ffff:(?=\d+\.)/, '');
