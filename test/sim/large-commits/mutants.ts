/** Mistakes in staged commits. */
import { RedoEncoder } from '../../../src/codec/redo.ts';
import { Relocation } from '../../../src/tenant/pages/relocation.ts';
import { SetAsideFrames } from '../../../src/tenant/pages/set-aside-frames.ts';
import { StagedWriter } from '../../../src/tenant/worker/staged-writer.ts';
import type { Mutant } from '../mutation.ts';
import { during, skip, wrap } from '../patch.ts';

export const largeCommitMutants: readonly Mutant[] = [
  {
    mistake: 'a page that is in use is written ahead of the switch',
    patches: [
      during(
        StagedWriter.prototype,
        it => it.step,
        wrap(
          RedoEncoder.prototype,
          it => it.wholePage,
          function (real, pgno, ...image) {
            real(pgno, ...image);
            if (pgno > 150) real(pgno - 100, ...image);
          },
        ),
      ),
    ],
    caughtBy: /^K12:/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'the second pass does not restore the pointers of unchanged pages',
    patches: [skip(SetAsideFrames.prototype, it => it.keep)],
    caughtBy: /^K12:/,
    seed: 11,
    seedsMax: 1,
  },
  {
    mistake: 'the switch of the first pass lacks the pages that stay in place',
    patches: [
      wrap(
        Relocation.prototype,
        it => it.mayDiffer,
        (real, pgno) => pgno === 1 && real(pgno),
      ),
    ],
    caughtBy: /^K12:/,
    seed: 2,
    seedsMax: 1,
  },
  {
    mistake: 'the pages of an interrupted commit stay in the file',
    patches: [skip(StagedWriter.prototype, it => it.dropSparePages)],
    caughtBy: /^K13:/,
    seed: 1,
    seedsMax: 1,
  },
];
