/**
 * The command output in the manual is what the product prints. A block that follows `<!-- example: NAME -->`
 * must match the example of that name in `manual/story.ts`, apart from times, positions, sizes and ids.
 * `UPDATE=1 npm test -- test/sim/manual` rewrites the blocks that differ.
 */
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { filesBelow, readSource } from '../house/source-tree.ts';
import { archiveOnlyExamples } from './manual/archive-only.ts';
import { Story } from './manual/story.ts';

const marked = /^(<!-- example: ([\w-]+) -->\n```console\n)(.*?)^```$/gms;

/** What varies with the timing of a run, and with it the widths of a table's columns. */
const variable: readonly (readonly [RegExp, string])[] = [
  [/ \([\d.]+ m?s\)$/gm, ''],
  [/\d{4}-\d\d-\d\d[T ][\d:.]+/g, 'TIME'],
  [/\b[\da-f]{8}[\da-f-]*\b/g, 'N'],
  [/[\d.]+ (ms|s|B|KiB)\b|\d{3,}/g, 'N'],
  [/\d+ (manifests?|segments?|pages)\b|(proposal|round|piece) \d+/g, 'N'],
  [/\ba\d:/g, 'SERVER:'],
  // A standby tries a lost site's servers in turn, and shows the failure of its last attempt.
  [/\b(ETIMEDOUT|ECONNREFUSED)\b/g, 'NO CONNECTION'],
  [/ACTIVE +\d|root service/g, ''],
  [/─+/g, '─'],
  [/ +/g, ' '],
  [/ $/gm, ''],
];

/** The lines are sorted, because tenants are listed in the order in which their standbys were created. */
const essenceOf = (text: string): string[] =>
  variable
    .reduce((masked, [pattern, mask]) => masked.replaceAll(pattern, mask), text)
    .split('\n')
    .sort();

test('the examples of the manual show real output', async () => {
  const story = new Story();
  await story.run();
  for (const [name, example] of await archiveOnlyExamples()) story.examples.set(name, example);
  const shown = new Set<string>();
  for (const page of ['README.md', ...filesBelow('docs', '.md')]) {
    const text = readSource(page);
    const updated = text.replaceAll(marked, (block, head: string, name: string, written: string) => {
      const example = story.examples.get(name);
      if (example === undefined) throw new Error(`${page} shows the unknown example ${name}`);
      shown.add(name);
      const real = `$ ${example.command}\n${example.output.replaceAll(/ +$/gm, '').trimEnd()}\n`;
      if (essenceOf(written).join('\n') === essenceOf(real).join('\n')) return block;
      if (process.env['UPDATE'] !== '1')
        expect.soft(essenceOf(written), `${name} in ${page}`).toEqual(essenceOf(real));
      return `${head}${real}\`\`\``;
    });
    if (process.env['UPDATE'] === '1' && updated !== text)
      writeFileSync(new URL(`../../${page}`, import.meta.url), updated);
  }
  expect([...shown].sort()).toEqual([...story.examples.keys()].sort());
});
