/**
 * Global setup: fills Node's compile cache with the current sources, which halves the CPU time that a server
 * needs to start. Otherwise the first servers of a run would all compile them at the same time.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';
import { LocalSite } from '../../src/lab/local-site.ts';

export default (project: TestProject): Promise<void> => fillCompileCache(project.config.env);

export async function fillCompileCache(environment: NodeJS.ProcessEnv, program?: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-warm-up-'));
  const site = new LocalSite('warm-up', directory, { ...process.env, ...environment });
  site.program = program ?? site.program;
  try {
    await site.start();
  } finally {
    await site.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}
