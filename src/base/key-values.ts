/**
 * The `KEY=value KEY=value` syntax of LOG_ARCHIVE_DEST and LOG_RESTORE_SOURCE. A value may be quoted, with
 * backslash escapes. An unquoted value ends at the next key, except for a user name or a password, which ends
 * at the first space. A text that starts with a location may leave out `LOCATION=`.
 */

const singleWordKeys: ReadonlySet<string> = new Set(['USER', 'PASSWORD']);

/** Appends errors to `problems`. Each names a key or a position, never a value, which may be a secret. */
export function readKeyValues<Key extends string>(
  given: string,
  keys: readonly Key[],
  problems: string[],
): Map<Key, string> {
  const text = given.replace(/^\s*(?=\/|file:|s3:)/i, 'LOCATION=');
  const items = new Map<Key, string>();
  const keyPattern = /(\s*)(?:(\w+)=)?/y;
  // Also a key whose = was forgotten, which must not become part of a path.
  const nextKey = new RegExp(`\\s(\\w+\\s*=|(${keys.join('|')})\\b)|$`);
  for (let at = 0; ;) {
    keyPattern.lastIndex = at;
    const [matched = '', space = '', name = ''] = keyPattern.exec(text) ?? [];
    if (at + space.length === text.length) return items;
    const key = keys.find(candidate => candidate === name.toUpperCase());
    if (key === undefined) {
      const expected = keys.map(each => `${each}=`).join(', ');
      problems.push(
        `at character ${at + space.length + 1}: expected one of ${expected}, without spaces around =`,
      );
      return items;
    }
    const value = readValue(text, at + matched.length, singleWordKeys.has(key) ? /\s|$/ : nextKey);
    if (value === undefined) {
      problems.push(`the quoted value of ${key} has no closing quote`);
      return items;
    }
    if (items.has(key)) problems.push(`${key} is given twice`);
    items.set(key, value.text);
    at = value.end;
  }
}

/** `KEY=value` that reads back unchanged, whatever the value contains. */
export function keyValueText(key: string, value: string): string {
  const isPlain = value !== '' && !/[\s"'\\]/.test(value);
  return `${key}=${isPlain ? value : `"${value.replaceAll(/[\\"]/g, '\\$&')}"`}`;
}

function readValue(text: string, from: number, end: RegExp): { text: string; end: number } | undefined {
  const quote = text.charAt(from);
  if (quote !== '"' && quote !== "'") {
    const length = end.exec(text.slice(from))?.index ?? 0;
    return { text: text.slice(from, from + length).trim(), end: from + length };
  }
  let value = '';
  for (let at = from + 1; at < text.length; at += 1) {
    const character = text.charAt(at);
    if (character === quote) return { text: value, end: at + 1 };
    if (character === '\\' && at + 1 < text.length) at += 1;
    value += text.charAt(at);
  }
  return undefined;
}
