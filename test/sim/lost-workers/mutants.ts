/** Mistakes in the recovery from a lost worker. */
import { CommitPipeline } from '../../../src/tenant/main/commit-pipeline.ts';
import { SuspendableChannel } from '../../../src/tenant/main/suspendable-channel.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';

/** A recovery begins within a turn of the request that needs it. */
let isRecoveryDue = false;

export const lostWorkerMutants: readonly Mutant[] = [
  {
    mistake: 'a recovery does not wait for the commits in flight',
    patches: [
      wrap(
        SuspendableChannel.prototype,
        it => it.send,
        function (real, ...request) {
          isRecoveryDue ||= this.isLost;
          setImmediate(() => (isRecoveryDue = false));
          real(...request);
        },
      ),
      wrap(
        CommitPipeline.prototype,
        it => it.whenQuiet,
        real => (isRecoveryDue ? Promise.resolve() : real()),
      ),
    ],
    caughtBy: /^K14:/,
    seed: 1,
    seedsMax: 6,
  },
];
