/** The commands that the manual prints. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

/** The code blocks between a heading and the next one. */
export function blocksOf(page: string, heading: string): string[] {
  const sections = readFileSync(page, 'utf8').split(/^##+ /m);
  const section = sections.find(text => text.startsWith(`${heading}\n`));
  assert(section, `${page} has no section ${heading}`);
  return [...section.matchAll(/^```\w+\n(.*?)\n```$/gms)].map(([, code]) => code);
}
