/**
 * Compares generated programs with MySQL, and prints each kind of difference as a small case:
 *
 *   node test/hunt/programs.ts --seed 7
 *   node test/hunt/programs.ts --from 1000 --seconds 300
 *   node test/hunt/programs.ts --file case.sql    # one step on each line
 *
 * The exit code is 1 if anything differed.
 */
import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { programOf } from '../support/programs/generator.ts';
import { type Finding, runProgram } from '../support/programs/runner.ts';
import { startSides } from '../support/programs/servers.ts';
import { caseText, shrunk } from '../support/programs/shrinker.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { seed: text, from: text, seconds: text, file: text },
});

/** Shrinking takes seconds, so only the first difference is shrunk of those that begin alike. */
const likeness = ({ kind, sql, mysql }: Finding): string =>
  `${kind} ${
    kind === 'accepted'
      ? String(mysql).slice(0, 4)
      : sql
          .match(/\b[A-Z_]{2,}\b/g)
          ?.slice(0, 4)
          .join()
  }`;

await using sides = await startSides();
const endsAt = performance.now() + 1_000 * Number(values.seconds ?? 0);
const shown = new Set<string>();
const totals = { compared: 0, refused: 0, differences: 0 };
let seed = Number(values.seed ?? values.from ?? 0);
do {
  console.log(`begins seed ${seed}`);
  const program =
    values.file === undefined ? programOf(seed) : readFileSync(values.file, 'utf8').trim().split('\n');
  const { findings, refusals, compared } = await runProgram(sides, program);
  totals.compared += compared;
  totals.refused += refusals.length;
  totals.differences += findings.length;
  for (const finding of findings) {
    const isNew = !shown.has(likeness(finding));
    shown.add(likeness(finding));
    console.log(caseText(isNew ? await shrunk(sides, finding) : { ...finding, steps: [finding.sql] }));
    console.log(
      `replay: node test/hunt/programs.ts ${values.file ? `--file ${values.file}` : `--seed ${seed}`}\n`,
    );
  }
  seed++;
} while (performance.now() < endsAt);
console.log(JSON.stringify({ nextSeed: seed, ...totals }));
process.exitCode = totals.differences > 0 ? 1 : 0;
