/** Starts a small write load in a process that outlives this one. It ends after a minute of failed logins. */
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { moduleBeside } from '../platform/thread.ts';

export interface BackgroundLoad {
  /** The proxy's SQL port on loopback. */
  readonly port: number;
  readonly user: string;
  readonly password: string;
}

export function startBackgroundLoad(load: BackgroundLoad): number | undefined {
  const child = spawn(
    process.execPath,
    [fileURLToPath(moduleBeside('./background-load-process', import.meta.url))],
    {
      detached: true,
      stdio: 'ignore',
      // Not as arguments, which other users can read.
      env: { OBSTANDBY_LOAD: JSON.stringify(load) },
    },
  );
  child.unref();
  return child.pid;
}
