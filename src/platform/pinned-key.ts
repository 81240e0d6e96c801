/**
 * TLS keys that need no CA. A key is derived from a secret, so every holder of the secret has the same one
 * and nothing is stored. A client knows the server by its pin: a hash of the public key. The certificate only
 * carries that key, and never expires.
 */
import {
  createPrivateKey,
  createPublicKey,
  hash,
  hkdfSync,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto';

export interface PinnedKey {
  /** The certificate in PEM format. */
  readonly certificate: string;
  readonly key: string;
  readonly pin: string;
}

/** 128 bits of SHA-256. Forging a pin needs a second preimage, so that matches the strength of the key. */
export const pinOf = (publicKey: KeyObject): string => hash('sha256', spkiOf(publicKey)).slice(0, 32);

const spkiOf = (publicKey: KeyObject): Buffer => publicKey.export({ type: 'spki', format: 'der' });

/** One DER element of less than 64 KiB. Node can sign a certificate, but not encode one. */
function element(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...size), content]);
}

const sequence = (...parts: readonly Buffer[]): Buffer => element(0x30, ...parts);
const objectId = (hex: string): Buffer => element(0x06, Buffer.from(hex, 'hex'));
const one = element(0x02, Buffer.of(1));
const p256 = objectId('2a8648ce3d030107');
const ecdsaWithSha256 = sequence(objectId('2a8648ce3d040302'));
const name = sequence(element(0x31, sequence(objectId('550403'), element(0x0c, Buffer.from('obstandby')))));
/** RFC 5280 reserves this end for a certificate without an expiry date. */
const validity = sequence(
  element(0x17, Buffer.from('000101000000Z')),
  element(0x18, Buffer.from('99991231235959Z')),
);

/** Must never change its result for the same arguments: other sites have stored the pin. */
export function derivePinnedKey(
  secret: Uint8Array | string,
  purpose: 'site' | 'cluster' | 'observer',
): PinnedKey {
  const scalar = Buffer.from(hkdfSync('sha256', secret, '', `obstandby ${purpose} TLS key`, 32));
  // This keeps it below the order of the curve.
  scalar.writeUInt8(scalar.readUInt8(0) & 0x7f, 0);
  const sec1 = sequence(one, element(0x04, scalar), element(0xa0, p256));
  const privateKey = createPrivateKey({ key: sec1, format: 'der', type: 'sec1' });
  const publicKey = createPublicKey(privateKey);
  const signed = sequence(one, ecdsaWithSha256, name, validity, name, spkiOf(publicKey));
  const signature = element(0x03, Buffer.of(0), sign('sha256', signed, privateKey));
  return {
    certificate: new X509Certificate(sequence(signed, ecdsaWithSha256, signature)).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    pin: pinOf(publicKey),
  };
}
