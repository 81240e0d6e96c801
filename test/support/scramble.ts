/** The client's side of MySQL's password scrambles. */
import { createHash } from 'node:crypto';
import type { scrambleProves } from '../../src/mysql/scrambles.ts';

type Plugin = Parameters<typeof scrambleProves>[0];

export function scrambleOf(plugin: Plugin, challenge: Uint8Array, password: string): Buffer {
  if (password === '') return Buffer.alloc(0);
  const isNative = plugin === 'mysql_native_password';
  const digest = (...parts: Uint8Array[]): Buffer =>
    createHash(isNative ? 'sha1' : 'sha256')
      .update(Buffer.concat(parts))
      .digest();
  const single = digest(Buffer.from(password, 'utf8'));
  const mask = isNative ? digest(challenge, digest(single)) : digest(digest(single), challenge);
  return Buffer.from(single.map((byte, at) => byte ^ (mask[at] ?? 0)));
}
