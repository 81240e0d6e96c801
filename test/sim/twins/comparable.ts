/** Reduces a result to what two runs must agree on, as one line for each value. */

/**
 * The fields that report coldness, and those that are noted when a database closes. `cluster balance` counts
 * no `leaders` for cold tenants, because it moves none. A cold tenant's role change has no recorded time.
 */
const coldFields = /^(cold|isCold|lacksFamilies|changeScn|usage|leaders|roleChange)$/;
/** Times and log positions. A wake takes time, and its election appends an entry. */
const varyingFields =
  /(^|[a-z])([tT]ime|[wW]all|[sS]cn|[lL]sn|Ms|[sS]econds|[bB]ytes|[cC]hecksum)$|^(ms|proposalId|restorableFrom|revision|lastContact|lostScnEnd|keptSince|cursor)$/;
const randomFields = /^(secret|token|key|invitation|isLeader)$/;

const maskedText = (text: string): string =>
  text
    .replaceAll(/obstandby-clusters-\w+/g, 'DIRECTORY')
    .replaceAll(/\b[0-9a-f]{8}[0-9a-f-]*\b/g, '#')
    .replaceAll(/\d+(\.\d+)?/g, '#');

export function comparable(value: unknown, path = '', field = ''): string[] {
  if (coldFields.test(field) || value === undefined) return [];
  if (typeof value === 'object' && value !== null)
    return Object.entries(value).flatMap(([key, each]) => comparable(each, `${path}.${key}`, key));
  if (value !== null && (varyingFields.test(field) || randomFields.test(field))) return [`${path}: #`];
  return [`${path}: ${typeof value === 'string' ? maskedText(value) : JSON.stringify(value)}`];
}
