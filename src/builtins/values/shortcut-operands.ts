/**
 * Derives from a constant the operands with which SQLite's own operators decide a comparison for most rows.
 * `sql/dialect/print/shortcuts.ts` prints the comparisons. Pure.
 */
import type { Cell } from '../../base/cell.ts';
import type { FunctionTable } from '../functions/definition.ts';
import { shortcutPatternMax } from '../limits.ts';
import { anyCharacter, anyText, parsePattern } from './sort-keys.ts';

/** Each returns null if SQLite cannot decide with this constant. */
export const shortcutOperands = {
  /** A pattern for every equal text that begins with a printable ASCII character. */
  equal_start: (text: string): string => `${/^[a-z\d]/i.exec(text)?.[0] ?? ''}%`,
  /** A pattern for every equal ASCII text, which may have ignored characters between its letters. */
  equal_letters: (text: string): string =>
    ['', ...(text.slice(0, shortcutPatternMax / 2).match(/[a-z\d]/gi) ?? []), ''].join('%'),
  /** The pattern with `\` as its escape, if it is short and printable ASCII. */
  ascii_pattern: (pattern: string, escape?: Cell): string | null => {
    if (pattern.length > shortcutPatternMax || /[^ -~]/.test(pattern)) return null;
    const literal = (code: number): string => String.fromCodePoint(code).replace(/[%_\\]/, '\\$&');
    return parsePattern(pattern, escape)
      .map(part => (part === anyText ? '%' : part === anyCharacter ? '_' : literal(part)))
      .join('');
  },
  /** The text, if only a JSON string can give it, and SQLite and JavaScript decode that string alike. */
  json_string: (text: string): string | null =>
    /^[-\d[{]|^(true|false|null) *$|[\p{Cc}\p{Cs}\ufffd]/u.test(text) ? null : text,
} as const;

export const shortcutFunctions: FunctionTable = Object.fromEntries(
  Object.entries(shortcutOperands).map(([name, derive]) => [
    name,
    { scalar: (text: Cell, escape?: Cell) => (typeof text === 'string' ? derive(text, escape) : null) },
  ]),
);
