/** A scratch copy has a real worker thread of its own. Virtual time would race ahead while that starts. */
import { setTimeout } from 'node:timers/promises';
import { ScratchWork } from '../../../src/replica/creation/scratch-work.ts';
import { applyPatches, wrap } from '../patch.ts';
import type { SimSites } from './sites.ts';

/** Slows virtual time down during scratch work, until the returned function is called. */
export function paceScratchWork({ scheduler, servers }: SimSites): () => void {
  const paced = wrap(
    ScratchWork.prototype,
    it => it.run,
    async (real, ...call) => {
      const work = real(...call);
      const ended = Promise.allSettled([work]);
      // The work of a killed server never ends.
      const running = servers.filter(({ serving }) => serving !== null);
      const allRun = (): boolean => running.every(({ serving }) => serving !== null);
      while (allRun() && !(await Promise.race([ended, scheduler.sleep(10)]))) scheduler.block(setTimeout(20));
      return work;
    },
  );
  return applyPatches([paced]);
}
