/** Escapes the characters with which a tenant's text could control a terminal, or forge a line of output. */

/** Control characters, line separators, and the marks that reorder text. */
const unsafe = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;
const shortForms: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

const escaped = (character: string): string =>
  shortForms[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** For a value that belongs on one line. The escapes are JSON's, so JSON text keeps its meaning. */
export const printable = (text: string): string => text.replaceAll(unsafe, escaped);

/** Text for the output. A string is one line, whatever it quotes, and a list is several. */
export type Lines = string | readonly Lines[];

export const flatLines = (lines: Lines): string[] =>
  typeof lines === 'string' ? [lines] : lines.flatMap(flatLines);

/** Keeps tabs, which separate the fields of a list for scripts. */
export const linesText = (lines: Lines): string =>
  flatLines(lines)
    .map(line => line.split('\t').map(printable).join('\t'))
    .join('\n');

/** Puts an empty line between the parts. */
export const paragraphs = (parts: readonly Lines[]): Lines =>
  parts.map((part, at) => (at === 0 ? part : ['', part]));

/** Keeps line breaks and tabs. */
export const printableLines = (text: string): string =>
  text.replaceAll(unsafe, character => ('\n\t'.includes(character) ? character : escaped(character)));
