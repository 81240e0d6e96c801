/** Shortens output with a line for each tenant on a terminal. Piped text and JSON are always complete. */
import type { Output } from '../output.ts';

export const listAllOption = ['--list-all', 'on a terminal, list every tenant instead of a summary'] as const;

/** A list of this length is printed whole. */
const linesMax = 20;
const examplesMax = 3;

export interface Abridged<Item> {
  readonly shown: readonly Item[];
  /** One line about the rest, if there is any. */
  readonly rest: readonly string[];
}

/**
 * Keeps examples of each kind of row, and more of those that need attention, so that a rare problem is never
 * hidden by a common one. Rows are of one kind if their texts differ only in numbers and the tenant's name.
 */
export function abridge<Item>(
  { isBrief }: Pick<Output, 'isBrief'>,
  items: readonly Item[],
  describe: (item: Item) => { readonly name: string; readonly text: string; readonly isUrgent: boolean },
): Abridged<Item> {
  if (!isBrief || items.length <= linesMax) return { shown: items, rest: [] };
  const counts = new Map<string, number>();
  let urgent = 0;
  const shown = items.filter(item => {
    const { name, text, isUrgent } = describe(item);
    const kind = text.replaceAll(/[\w-]+/g, word => (word === name || /\d/.test(word) ? '#' : word));
    const count = (counts.get(kind) ?? 0) + 1;
    counts.set(kind, count);
    if (count <= (isUrgent ? linesMax : examplesMax)) return true;
    if (isUrgent) urgent += 1;
    return false;
  });
  const hidden = items.length - shown.length;
  const attention = urgent === 0 ? '' : `, of which ${urgent} need attention`;
  return {
    shown,
    rest: hidden === 0 ? [] : [`… and ${hidden} more like these${attention}; --list-all shows them`],
  };
}

export const abridgeNames = (
  { isBrief }: Pick<Output, 'isBrief'>,
  names: readonly string[],
): readonly string[] =>
  isBrief && names.length > linesMax
    ? [...names.slice(0, examplesMax), `and ${names.length - examplesMax} more`]
    : names;
