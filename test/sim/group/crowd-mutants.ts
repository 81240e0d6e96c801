/** Mistakes that show only on a server with many log streams (`crowd.ts`). */
import type { Mutant } from '../mutation.ts';

const mistakes: readonly Mutant[] = [
  {
    mistake: 'a follower that wakes after its lease expired is not listed as released',
    changes: [
      [
        'palf/server-lease-grantor.ts',
        'if (this.#tickets.has(ticket)) this.#answers.push([ticket, false]);',
        '',
      ],
    ],
    caughtBy: /E2|E10/,
  },
  {
    mistake: 'a follower whose lease has expired never gets its turn',
    changes: [['logstream/stream-rest.ts', 'if (this.#holds(ticket)) this.#driver.onLeaderOverdue();', '']],
    caughtBy: /Q3|V1/,
  },
  {
    mistake: 'an expired lease withdraws the same tickets at every heartbeat',
    changes: [
      [
        'palf/server-lease-holder.ts',
        'this.#withdraw(stream);\n      return this.#tellWithdrawn',
        'return this.#tellWithdrawn',
      ],
    ],
    caughtBy: /Q3/,
  },
  {
    mistake: 'the heartbeat that wakes a follower confirms that it was parked',
    isQuick: true,
    changes: [
      ['logstream/stream-rest.ts', 'this.#dropTicket(confirmed);', 'this.#dropTicket(this.confirmed);'],
    ],
    caughtBy: /Q5/,
  },
  {
    mistake: 'a quiet leader resumes its term after any outage',
    isQuick: true,
    changes: [['palf/server-lease-holder.ts', 'hasLapsed || ', '']],
    caughtBy: /Q6/,
  },
];

export const crowdMutants: readonly Mutant[] = mistakes.map(mutant => ({
  ...mutant,
  isQuiet: true,
  isMuffled: true,
  seedsMax: 200,
}));
