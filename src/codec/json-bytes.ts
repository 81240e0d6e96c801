/**
 * JSON for a server's own small files. It parses whatever is there, damaged or not; the caller validates the
 * schema and reports errors. Do not use it for untrusted input, where invalid UTF-8 must be rejected.
 */

/** Returns the value, or undefined if the input is not JSON. */
export function parseJson(input: Uint8Array | string): unknown {
  try {
    return JSON.parse(typeof input === 'string' ? input : Buffer.from(input).toString('utf8'));
  } catch {
    return undefined;
  }
}
