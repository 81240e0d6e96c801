/**
 * Mistakes that the explorer must find. Each names the invariants that may notice it first, and bounds within
 * which one must.
 */
import { must } from '../../../src/base/assert.ts';
import { alsoDegrades, arbitrationMutants } from '../group/mutants/arbitration.ts';
import { trackParts } from '../group/mutants/parts.ts';
import type { Mutant } from '../mutation.ts';

interface ExplorerMutant extends Pick<Mutant, 'mistake' | 'patches' | 'caughtBy'> {
  readonly options: readonly string[];
}

function known(mistake: string, caughtBy: RegExp, ...options: readonly string[]): ExplorerMutant {
  const { patches } = must(
    arbitrationMutants.find(mutant => mutant.mistake === mistake),
    mistake,
  );
  return { mistake, patches, options, caughtBy };
}

export const explorerMutants: readonly ExplorerMutant[] = [
  known('the arbiter acknowledges log', /A1/, '--crashes', '0'),
  known('the arbiter is counted in the quorum of the log', /L[134]/, '--crashes', '1'),
  known('a replica is upgraded before it has the log', /A5|L3/, '--crashes', '1'),
  known(
    'the arbiter votes for a replica that does not know that it is degraded',
    /A[34]|L[13]/,
    '--crashes',
    '2',
  ),
  known('a restarted arbiter is not silent', /E2/, '--crashes', '1', '--writes', '0', '--losses', '3'),
  known('the arbiter promises before it is durable', /E5/, '--boot', '--crashes', '0'),
  known(
    'two sides degrade: the arbiter need not take the record',
    /A[34]|E2|L[134]/,
    '--crashes',
    '1',
    '--partings',
    '1',
  ),
  {
    mistake: 'a member that lives is degraded while it is not known whether it takes part',
    patches: [
      alsoDegrades((others, term) => others.find(node => term.answers(node) && !term.isSound(node))),
      trackParts,
    ],
    options: ['--crashes', '1'],
    caughtBy: /A2/,
  },
];
