/** Shrinks the program of a difference to the steps and the columns that it needs. */
import { type Finding, runProgram } from './runner.ts';
import type { Sides } from './servers.ts';

/** Removes ever shorter runs of the items, from the end, as long as `holds` is true of the rest. */
async function fewest<Item>(
  items: readonly Item[],
  holds: (kept: readonly Item[]) => Promise<boolean>,
): Promise<readonly Item[]> {
  let kept = items;
  for (let count = Math.ceil(items.length / 2); count > 0; count = Math.floor(count / 2))
    for (let end = kept.length; end > 0; end -= count) {
      const fewer = [...kept.slice(0, Math.max(0, end - count)), ...kept.slice(end)];
      if (await holds(fewer)) kept = fewer;
    }
  return kept;
}

/** A table's definition or an `INSERT … SET`, split at its own commas. Any other step is one part. */
function partsOf(step: string): string[] {
  const ownDepth = /^CREATE TABLE (\S+|`.*`) \(/.test(step) ? 1 : /^INSERT INTO \S+ SET /.test(step) ? 0 : -1;
  const parts = [''];
  let depth = 0;
  for (const [token] of step.matchAll(/'[^']*'|, |./gu)) {
    depth += Number(token === '(') - Number(token === ')');
    if (token === ', ' && depth === ownDepth) parts.push('');
    else parts[parts.length - 1] += token;
  }
  return parts;
}

const firstWord = (part: string): string => part.split(' ')[0];

/** The first and the last part hold the rest of the statement, so they stay. */
const withColumns = (step: string, names: readonly string[]): string =>
  partsOf(step)
    .filter((part, at, all) => at === 0 || at === all.length - 1 || names.includes(firstWord(part)))
    .join(', ');

export async function shrunk(sides: Sides, finding: Finding): Promise<Finding> {
  let smallest = finding;
  const stillDiffers = async (steps: readonly string[]): Promise<boolean> => {
    const [found] = (await runProgram(sides, [...steps, finding.sql])).findings;
    const isSame = found?.kind === finding.kind && found.sql === finding.sql;
    if (isSame) smallest = found;
    return isSame;
  };
  const steps = await fewest(finding.steps.slice(0, -1), stillDiffers);
  const names = new Set(steps.flatMap(step => partsOf(step).slice(1, -1).map(firstWord)));
  await fewest([...names], kept => stillDiffers(steps.map(step => withColumns(step, kept))));
  return smallest;
}

export const caseText = ({ steps, kind, mysql, ours }: Finding): string =>
  [
    ...steps,
    `-- ${kind}`,
    `--   MySQL: ${JSON.stringify(mysql)}`,
    `--   here:  ${JSON.stringify(ours)}`,
  ].join('\n');
