/** Mistakes of quiescence and of the closed SCN, for the simulation of one log stream on several nodes. */
import type { Mutant } from '../mutation.ts';

const mistakes: readonly Mutant[] = [
  {
    mistake: 'a follower that wakes by itself forgets what its server has granted',
    changes: [['palf/quiet-follower.ts', 'this.onUnpark(monoMs(now + leaseMs));', 'this.onUnpark(now);']],
    isQuick: true,
    caughtBy: /Q4|E2|E10/,
  },
  {
    mistake: 'a follower that wakes by itself does not release its ticket',
    changes: [['palf/quiet-follower.ts', "out.push({ kind: 'unparked' });", '']],
    isQuick: true,
    caughtBy: /E2|E10/,
  },
  {
    mistake: 'a follower that is woken forgets what its server has granted',
    changes: [['palf/server-lease-grantor.ts', 'key, until: this.#until }', 'key, until: monoMs(0) }']],
    caughtBy: /Q4|E2|E10/,
  },
  {
    mistake: 'the grants of a restarted server count for its old tickets',
    changes: [['palf/server-lease-holder.ts', '!isSameEpoch || grant.first > this.#answersTaken', 'false']],
    caughtBy: /E2|E10|Q2/,
  },
  {
    mistake: 'a refused offer counts as accepted',
    changes: [
      [
        'logstream/stream-rest.ts',
        'this.#leases.answer(ticket, false);',
        'this.#leases.answer(ticket, true);',
      ],
    ],
    caughtBy: /E2|E10/,
  },
  {
    mistake: 'a quiet leader counts on its server lease for too long',
    changes: [
      [
        'logstream/stream-rest.ts',
        'now - surelyKept(this.#leases.leaseMs);\n    let votes',
        'now - 2 * this.#leases.leaseMs;\n    let votes',
      ],
    ],
    caughtBy: /E2|E10/,
  },
  {
    mistake: 'followers stay parked when the lease between the servers expires',
    changes: [
      [
        'palf/server-lease-grantor.ts',
        'if (now < (this.#graceUntil ?? this.#until)) return [];',
        'this.#until = monoMs(now + this.leaseMs);\n        if (now >= 0) return [];',
      ],
    ],
    caughtBy: /Q3|V1/,
  },
  {
    mistake: 'a leader does not tell its parked followers that it woke',
    changes: [['palf/server-lease-holder.ts', 'this.#orders.push({ wake: ticket });', '']],
    caughtBy: /Q2|Q3|V1/,
  },
  {
    mistake: 'a stream does not go quiet while a server is down',
    changes: [['palf/server-lease-holder.ts', 'this.#knowsLeases || !isConnected;', 'false;']],
    caughtBy: /Q2/,
  },
  {
    mistake: 'a leader stays quiet while its disk is stuck',
    changes: [
      ['palf/quiet-leader.ts', 'if (!this.#isIdle) return this.wakeAll();', 'if (!this.#isIdle) return;'],
    ],
    caughtBy: /E9/,
  },
  {
    mistake: 'the closed SCN passes an uncommitted entry',
    changes: [['logstream/closed-scn.ts', 'maxLsn === committed.lsn && ', '']],
    isQuick: true,
    caughtBy: /Q1/,
  },
];

export const quiescenceMutants: readonly Mutant[] = mistakes.map(mutant => ({ ...mutant, isQuiet: true }));
