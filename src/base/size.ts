/** The syntax of sizes in bytes. */

/**
 * Parses `4096`, `64k`, `16 MB` or `1.5GiB` to whole bytes; null if the text is not a size. Every unit is a
 * power of 1024, as in MySQL and PostgreSQL.
 */
export function parseSize(text: string): number | null {
  const match = /^(\d+(?:\.\d+)?) *(?:([kmgt])(?:i?b?)|b|bytes?)?$/.exec(text.trim().toLowerCase());
  if (match === null) return null;
  const bytes = Math.round(Number(match[1]) * 1024 ** ' kmgt'.indexOf(match[2] ?? ' '));
  return Number.isSafeInteger(bytes) ? bytes : null;
}
