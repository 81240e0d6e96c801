/**
 * Client-side encryption of the objects that hold data: segments and backup pieces. Manifests and records
 * hold only names, positions and hashes, and stay readable, apart from a segment inside a manifest.
 *
 * An object is `OBEN`, the key's id (8 bytes), a random salt (32), the AES-256-GCM ciphertext and its tag
 * (16). Each object has its own key, derived from the salt, so the number of objects is not limited by the
 * size of a nonce.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { assert } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import { decodeTextFile, whyUnreadable } from '../base/text-file.ts';
import { splitManifest } from '../codec/manifest.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { holdsData, isManifestKey } from './layout.ts';
import { keyFileBytesMax } from './limits.ts';

const magic = Buffer.from('OBEN');
const idBytes = 8;
const saltBytes = 32;
const tagBytes = 16;
const headerBytes = magic.length + idBytes + saltBytes;
const nonce = Buffer.alloc(12);

/** The id of the key that an object was encrypted with; undefined if it is not encrypted. */
export const keyIdOf = (bytes: Uint8Array): string | undefined =>
  bytes.length >= headerBytes + tagBytes && magic.equals(bytes.subarray(0, magic.length))
    ? Buffer.from(bytes.subarray(magic.length, magic.length + idBytes)).toString('hex')
    : undefined;

export class ArchiveKey {
  /** Identifies the key without revealing it. */
  readonly id: string;
  readonly #secret: Buffer;

  constructor(secret: Buffer) {
    this.#secret = secret;
    this.id = this.#derive(Buffer.from('key id')).toString('hex', 0, idBytes);
  }

  /** Throws OBS_ARCHIVE_KEY_FILE, which never quotes the file. */
  static async read(path: string): Promise<ArchiveKey> {
    let text = '';
    try {
      const file = await stat(path);
      if (file.isFile() && file.size <= keyFileBytesMax) text = decodeTextFile(await readFile(path)).trim();
    } catch (error) {
      throw new ObError('OBS_ARCHIVE_KEY_FILE', { path, why: whyUnreadable(error) }, error);
    }
    if (/^[0-9a-f]{64}$/i.test(text)) return new ArchiveKey(Buffer.from(text, 'hex'));
    if (/^[A-Za-z0-9+/]{43}=$/.test(text)) return new ArchiveKey(Buffer.from(text, 'base64'));
    throw new ObError('OBS_ARCHIVE_KEY_FILE', { path, why: 'it does not hold 32 bytes in hex or base64' });
  }

  encrypt(plain: Uint8Array): Uint8Array {
    const header = Buffer.concat([magic, Buffer.from(this.id, 'hex'), randomBytes(saltBytes)]);
    const cipher = createCipheriv('aes-256-gcm', this.#derive(header), nonce);
    return Buffer.concat([header, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
  }

  /** Undefined if the object was altered or belongs to another key. */
  decrypt(stored: Uint8Array): Uint8Array | undefined {
    if (keyIdOf(stored) !== this.id) return undefined;
    const decipher = createDecipheriv('aes-256-gcm', this.#derive(stored.subarray(0, headerBytes)), nonce);
    decipher.setAuthTag(stored.subarray(-tagBytes));
    const plain = decipher.update(stored.subarray(headerBytes, -tagBytes));
    try {
      decipher.final();
    } catch {
      return undefined;
    }
    return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
  }

  #derive(context: Uint8Array): Buffer {
    return createHmac('sha256', this.#secret).update(context).digest();
  }
}

function withInline(key: string, bytes: Uint8Array, change: (inline: Uint8Array) => Uint8Array): Uint8Array {
  if (!isManifestKey(key)) return bytes;
  const { manifest, inline } = splitManifest(bytes);
  return inline.length === 0 ? bytes : Buffer.concat([manifest, change(inline)]);
}

/** The format object has the key id, so a wrong key is refused before data is read (`archive-format.ts`). */
export function encryptedStore(store: ObjectStore, archiveKey: ArchiveKey): ObjectStore {
  const get = async (key: string): Promise<Uint8Array | undefined> => {
    const stored = await store.get(key);
    if (stored === undefined) return undefined;
    // Damaged inline log fails its hash check later, and must not make the chain unreadable.
    if (!holdsData(key)) return withInline(key, stored, inline => archiveKey.decrypt(inline) ?? inline);
    const plain = archiveKey.decrypt(stored);
    if (plain !== undefined) return plain;
    throw new ObError('OBS_ARCHIVE_CORRUPT', { dest: store.name, key, why: 'decryption failed' });
  };
  return {
    name: store.name,
    get traits() {
      return { ...store.traits, keyId: archiveKey.id };
    },
    get,
    getRange: async (key, start, length) =>
      holdsData(key) ? (await get(key))?.subarray(start, start + length) : store.getRange(key, start, length),
    put: (key, bytes) => store.put(key, holdsData(key) ? archiveKey.encrypt(bytes) : bytes),
    putIfAbsent: (key, bytes) => {
      assert(!holdsData(key), 'data objects are written unconditionally');
      return store.putIfAbsent(
        key,
        withInline(key, bytes, inline => archiveKey.encrypt(inline)),
      );
    },
    delete: key => store.delete(key),
    list: (prefix, options) => store.list(prefix, options),
    close: () => store.close(),
    ...(store.watch === undefined ? {} : { watch: store.watch.bind(store) }),
  };
}
