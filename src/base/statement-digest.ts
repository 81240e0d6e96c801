/**
 * Reduces a statement to its digest: the text without literals and comments. Pure.
 *
 * Must never keep a literal. Where the end of a string or a comment depends on the SQL mode or the dialect,
 * the digest ends.
 */

/** The part of a statement that its digest is made of, and the digest's length. */
export const digestedBytesMax = 2_048;
const digestCharactersMax = 300;

const token = new RegExp(
  [
    /(?<space>\s+|\/\*(?!M?!)[\s\S]*?\*\/|(?:--|#)[^\n'"]*(?:\n|$))/,
    /(?<literal>(?:[xbn]|_\w+)?(?:'(?:[^'\\]|''|\\[^'])*'|"(?:[^"\\]|""|\\[^"])*")|\.?\d(?:e[+-]|[\w.])*|(?:true|false)\b)/,
    /(?<ambiguous>['"#]|--|\/\*(?!M?!)|`(?![^`'"]*`)|\[(?![^\]'"]*\])|\$\w*\$)/,
    /`[^`]*`|[\w$\u0080-\uffff]+|[\s\S]/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gi',
);

export const syntaxErrorNumber = 1064;

/** `quotesNames`: double quotes are known to enclose names, which are kept. */
export function digestOf(text: string, quotesNames = false): string {
  let digest = '';
  for (const { 0: word, groups = {} } of text.matchAll(token)) {
    if (groups['ambiguous'] !== undefined) {
      digest += '…';
      break;
    }
    const isValue = groups['literal'] !== undefined && !(quotesNames && word.startsWith('"'));
    if (groups['space'] === undefined) digest += isValue ? '?' : word;
    else if (!digest.endsWith(' ')) digest += ' ';
  }
  return digest
    .replaceAll(/(?<=[(,=<>] ?)-\?/g, '?')
    .replaceAll(/\( ?\?(?: ?, ?\?)* ?\)/g, '(?)')
    .replaceAll(/\(\?\)(?: ?, ?\(\?\))+/g, '(?)')
    .trim()
    .slice(0, digestCharactersMax);
}

/** A statement with a syntax error may have an unquoted literal, so only a leading keyword is kept. */
export const malformedDigestOf = (text: string): string =>
  `${/^(?:select|insert|update|delete|replace|create|alter|drop|set|show|with)\b/i.exec(digestOf(text))?.[0] ?? ''}…`;
