/** The rule for the name of a user tenant. */

export const isTenantName = (name: string): boolean =>
  /^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$/.test(name) && name.toLowerCase() !== 'sys';
