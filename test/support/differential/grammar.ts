/** Expands a grammar at random. In its texts, `{kind}` stands for any form of that kind. */
import type { SimRandom } from '../sim/random.ts';

export type Rules = Readonly<Record<string, readonly string[]>>;

export interface Grammar {
  /** Forms without parts, which end the recursion. */
  readonly leaves: Rules;
  readonly forms: Rules;
  /** Choices that do not count as a level of nesting. */
  readonly choices: Rules;
}

export const alternatives = (text: string): readonly string[] =>
  text
    .trim()
    .replaceAll(/\s*\n\s*/g, ' ')
    .split(/\s*¦\s*/);

export function expand(grammar: Grammar, random: SimRandom, text: string, depth: number): string {
  const { leaves, forms, choices } = grammar;
  return text.replaceAll(/\{(\w+)\}/g, (_, kind: string) => {
    const chosen = choices[kind];
    if (chosen !== undefined) return expand(grammar, random, random.pick(chosen), depth);
    const isLeaf = depth === 0 || random.chance(1, 5);
    return expand(grammar, random, random.pick((isLeaf ? leaves : forms)[kind] ?? []), depth - 1);
  });
}
