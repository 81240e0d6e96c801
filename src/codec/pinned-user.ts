/**
 * The user name of an invitation, and of a site credential that came from one, ends with the pins of the
 * sites' TLS keys. Every stored route has its user name, so a login knows that it needs TLS wherever it is
 * made, also while the sys tenant is unavailable.
 */

/** Undefined for any other user. */
export const pinsOf = (user: string): readonly string[] | undefined =>
  /^(site|reader|invite):[0-9a-f]{16}(:[0-9a-f]{32}){1,2}$/.test(user) ? user.split(':').slice(2) : undefined;

/** The user of a read-only site's credential, which comes only from an invitation. */
export const isReaderUser = (user: string): boolean => /^reader:[0-9a-f]{16}(:[0-9a-f]{32}){2}$/.test(user);
