/** The CLI's entry point to the arbiter. The arbiter's modules are loaded only when it is started. */
import type { RunningArbiter } from './compose.ts';
import type { ArbiterConfig } from './config.ts';

export { readArbiterConfig, sampleArbiterConfig } from './config.ts';

/** Starts an in-process arbiter. Throws OBS_ARBITER_*, OBS_CLUSTER_SECRET_FILE, OBS_SERVER_CANNOT_LISTEN. */
export const startArbiter = async (config: ArbiterConfig): Promise<RunningArbiter> =>
  (await import('./compose.ts')).startArbiter(config);

export const forgetCluster = async (config: ArbiterConfig, name: string): Promise<boolean> =>
  (await import('./compose.ts')).forgetCluster(config, name);
