/** Finds the certificates whose expiry would end a listener's connections. */
import { X509Certificate } from 'node:crypto';
import type { Validity } from '../../api/status/limit-warnings.ts';

/** A block that does not parse is left out: OpenSSL does not use it either. */
const certificatesIn = (text: string): X509Certificate[] =>
  (text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).flatMap(block => {
    try {
      return new X509Certificate(block);
    } catch {
      return [];
    }
  });

/** During a renewal a file has both the old certificate and the new one, and a verifier needs only one. */
const longestLived = (all: readonly X509Certificate[]): X509Certificate | undefined =>
  all.toSorted((one, other) => other.validToDate.getTime() - one.validToDate.getTime())[0];

const isIssuedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);

/**
 * The listener's own certificate, then its issuers as far as the two files have them. The CA file also
 * verifies the other end, so it counts even if it has none of those issuers.
 */
export function chainValidities(certificate: string, authorities = ''): Validity[] {
  const trusted = certificatesIn(authorities);
  const known = [...certificatesIn(certificate), ...trusted];
  const chain: X509Certificate[] = [];
  for (let last: X509Certificate | undefined = new X509Certificate(certificate); last !== undefined;) {
    const issued: X509Certificate = last;
    chain.push(issued);
    const issuers = known.filter(each => !chain.includes(each) && isIssuedBy(issued, each));
    last = isIssuedBy(issued, issued) ? undefined : longestLived(issuers);
  }
  const anchor = longestLived(trusted);
  const isAnchored = trusted.some(each => chain.some(({ raw }) => raw.equals(each.raw)));
  if (anchor !== undefined && !isAnchored) chain.push(anchor);
  return chain.map(({ validFromDate: from, validToDate: to, subject }, index) => ({
    from,
    to,
    // Despite its type, a certificate with an empty subject has none.
    ...(index > 0 && { authority: ((subject as string | undefined) ?? '').replaceAll('\n', ', ') }),
  }));
}
