/** Keeps sites from making the archive promise, so that a restart needs both the standby and the archive. */
import { PromiseKeeper } from '../../../src/ops/site/archives/promise-keeper.ts';
import { skip } from '../patch.ts';

export const noPromise = skip(PromiseKeeper.prototype, it => it.heard);
