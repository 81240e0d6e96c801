/**
 * An X.509 certificate for 127.0.0.1 or a host name (RFC 5280), encoded here because Node can sign one but
 * not build one. Without an issuer it is self-signed.
 */
import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto';

const dayMs = 86_400_000;

/** One DER element of less than 64 KiB. */
function element(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...size), content]);
}

const sequence = (...parts: readonly Buffer[]) => element(0x30, ...parts);
const set = (part: Buffer) => element(0x31, part);
const integer = (...bytes: readonly number[]) => element(0x02, Buffer.from(bytes));
const octets = (content: Buffer) => element(0x04, content);
const bits = (content: Buffer) => element(0x03, Buffer.of(0), content);
const utf8 = (text: string) => element(0x0c, Buffer.from(text));
const objectId = (hex: string) => element(0x06, Buffer.from(hex, 'hex'));
const utcTime = (ms: number) =>
  element(0x17, Buffer.from(`${new Date(ms).toISOString().replace(/\D/g, '').slice(2, 14)}Z`));
const yes = element(0x01, Buffer.of(0xff));

const ecdsaWithSha256 = sequence(objectId('2a8648ce3d040302'));
const commonName = sequence(set(sequence(objectId('550403'), utf8('127.0.0.1'))));
const version3 = element(0xa0, integer(2));
const isAuthority = sequence(objectId('551d13'), yes, octets(sequence(yes)));
const altName = (host: string) =>
  sequence(
    objectId('551d11'),
    octets(
      sequence(
        host === '127.0.0.1' ? element(0x87, Buffer.of(127, 0, 0, 1)) : element(0x82, Buffer.from(host)),
      ),
    ),
  );

/**
 * All these certificates have the same name, so a verifier that trusts several tells them apart by key
 * identifier.
 */
const keyIdentifiers = (id: Buffer, issuerId: Buffer) => [
  sequence(objectId('551d0e'), octets(octets(id))),
  sequence(objectId('551d23'), octets(sequence(element(0x80, issuerId)))),
];

interface Pair {
  readonly certificate: string;
  readonly key: string;
}

const idOf = (key: KeyObject): Buffer =>
  createHash('sha1')
    .update(key.export({ type: 'spki', format: 'der' }))
    .digest();

export function makeCertificate({
  expired = false,
  host = '127.0.0.1',
  issuer = undefined as Pair | undefined,
} = {}): Pair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const now = Date.now();
  const signed = sequence(
    version3,
    integer(1, ...randomBytes(15)),
    ecdsaWithSha256,
    commonName,
    sequence(utcTime(now - dayMs), utcTime(expired ? now - 1_000 : now + 2 * dayMs)),
    commonName,
    publicKey.export({ type: 'spki', format: 'der' }),
    element(
      0xa3,
      sequence(
        isAuthority,
        altName(host),
        ...keyIdentifiers(idOf(publicKey), idOf(issuer ? createPublicKey(issuer.key) : publicKey)),
      ),
    ),
  );
  const der = sequence(signed, ecdsaWithSha256, bits(sign('sha256', signed, issuer?.key ?? privateKey)));
  return {
    certificate: new X509Certificate(der).toString(),
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}
