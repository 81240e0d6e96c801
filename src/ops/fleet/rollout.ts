/**
 * Restarts or upgrades proxies one after another. A proxy keeps its old workers unless the new ones pass its
 * check, so a failed step leaves that proxy as it was. The proxies before it are then returned to their
 * versions, last first.
 */
import type { Progress } from '../../api/tenant-types.ts';
import { ObError } from '../../base/errors.ts';

export interface RolloutStep {
  readonly proxy: string;
  readonly from: string;
  readonly to: string;
}

export interface RolloutOptions {
  /** Resolves with the reason for a failure, or null. */
  readonly restart: (proxy: string, version: string) => Promise<string | null>;
  readonly progress: Progress;
  readonly now: () => number;
}

export const rolloutStepText = ({ proxy, from, to }: RolloutStep): string =>
  from === to ? `Restart ${proxy}` : `Switch ${proxy} from version ${from} to ${to}`;

/** Throws OBS_FLEET_STEP_FAILED. */
export async function rollOut(steps: readonly RolloutStep[], options: RolloutOptions): Promise<void> {
  for (const [index, step] of steps.entries()) {
    const why = await run(step, options);
    if (why === null) continue;
    const changed = steps.slice(0, index).filter(({ from, to }) => from !== to);
    const outcomes = [];
    for (const { proxy, from, to } of changed.reverse()) {
      const isBack = (await run({ proxy, from: to, to: from }, options)) === null;
      outcomes.push(`${proxy} ${isBack ? 'was' : 'could NOT be'} rolled back to ${from}`);
    }
    const rollback = outcomes.join('; ') || 'No other proxy changed its version';
    throw new ObError('OBS_FLEET_STEP_FAILED', { proxy: step.proxy, version: step.to, why, rollback });
  }
}

async function run(step: RolloutStep, { restart, progress, now }: RolloutOptions): Promise<string | null> {
  const began = now();
  const report = { step: rolloutStepText(step), site: '' };
  progress({ ...report, state: 'running', detail: '', ms: 0 });
  const why = await restart(step.proxy, step.to);
  progress({ ...report, state: why === null ? 'done' : 'failed', detail: why ?? '', ms: now() - began });
  return why;
}
