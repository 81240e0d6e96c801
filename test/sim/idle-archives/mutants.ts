/** Mistakes in how an archive vouches for idle tenants. */
import type { Mutant, TextChange } from '../mutation.ts';

const mutant = (mistake: string, caughtBy: RegExp, ...changes: TextChange[]): Mutant => ({
  mistake,
  changes,
  caughtBy,
  seedsMax: 200,
});

export const idleArchiveMutants: readonly Mutant[] = [
  mutant('believes a marker of a fenced epoch', /R6/, [
    'archive/watermark/core.ts',
    'if (epoch !== headEpochOf(state)) return false;',
    '',
  ]),
  mutant('believes a marker of another log end', /R6/, [
    'archive/watermark/core.ts',
    'state.end !== null && samePosition(end, state.end)',
    'state.end !== null',
  ]),
  mutant('applies the watermark to a closed ticket', /R6/, [
    'archive/watermark/core.ts',
    'if (openTickets(watermark)(number)) return',
    'if (number >= 0) return',
  ]),
  mutant('reads the chain before the watermark', /R6/, [
    'archive/restore-reader.ts',
    'return { ...headOf(tenant, state, quiet), quiet };',
    'const late = await new QuietMarkers(this.#store, tenant.incarnation).evidence();\n    return { ...headOf(tenant, state, late), quiet };',
  ]),
  mutant('sends no notice of a claim', /R6|R7/, [
    'archive/watermark/quiet-markers.ts',
    'for (const key of keys) await this.#notify(key, epoch);',
    '',
  ]),
  mutant('does not read the chain after it stored a marker', /R6|R7/, [
    'archive/archiver/driver.ts',
    'const { hash } = await this.#chain.reload(head);',
    'const { hash } = head;',
  ]),
  mutant(
    'keeps a deposed leader in the watermark',
    /V9/,
    [
      'archive/watermark/writer.ts',
      'else this.#expel(ticket, false);\n    }\n    return samples;',
      '}\n    return samples;',
    ],
    ['test/sim/idle-archives/world.ts', 'else this.#world.time.after(60_000, () => archiver?.close());', ''],
  ),
];
