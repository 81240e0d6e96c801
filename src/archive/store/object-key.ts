/** Validates object store keys: relative, plain characters only, and no empty or hidden path components. */
import { assert } from '../../base/assert.ts';

/** Whether `key` consists of `[A-Za-z0-9._=-]` parts joined by `/`, none starting with a dot. */
export const isKey = (key: string): boolean =>
  key.length <= 512 && /^[A-Za-z0-9_=-][A-Za-z0-9._=-]*(\/[A-Za-z0-9_=-][A-Za-z0-9._=-]*)*$/.test(key);

export function checkKey(key: string): void {
  assert(isKey(key), `a store key: ${key}`);
}

/** One copy, and a plain array rather than a Buffer. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  const { buffer, byteOffset, length } = Buffer.concat(parts);
  return new Uint8Array(buffer, byteOffset, length);
}

export const sameBytes = (left: Uint8Array, right: Uint8Array): boolean => Buffer.compare(left, right) === 0;
