/** What `status` says of a server that cannot be asked about its tenants. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Finding, newFinding } from '../api/status/findings.ts';
import { problemText } from '../api/status/problem.ts';
import type { AboutServer, ApiClient } from '../client/api-client.ts';
import type { Lines } from './text/printable.ts';

interface Obstacle {
  readonly finding: Finding;
  readonly text: Lines;
}

const waitingStep =
  'To form a new cluster, run obstandby cluster bootstrap --servers HOST:PORT,… on one of its servers. To join an existing cluster, run obstandby cluster add-server HOST:PORT on one of its members.';

/** A disk that is only slow finishes its write within this time. */
const slowDiskMs = 3_000;
const pollMs = 200;

export async function settledServer(api: ApiClient, waitMs: number): Promise<AboutServer> {
  const deadline = performance.now() + Math.max(waitMs, slowDiskMs);
  for (;;) {
    const server = await api.about();
    if (server.isDiskHung !== true || performance.now() >= deadline) return server;
    await sleep(pollMs);
  }
}

export function obstacleOf({ state, isDiskHung, clusterName, pid }: AboutServer): Obstacle | null {
  if (state === 'WAITING') {
    const problem = { problem: 'This server belongs to no cluster', nextStep: waitingStep };
    return {
      finding: newFinding('critical', 'cluster', problem),
      text: [`${clusterName}: waiting to join a cluster, pid ${pid}`, waitingStep],
    };
  }
  if (isDiskHung !== true) return null;
  const finding = newFinding('critical', 'cluster', {
    problem: `the disk of this server of ${clusterName} (pid ${pid}) does not finish its writes`,
    nextStep:
      'Check the device of its data directory. To see which server has taken over, run obstandby status at another server or site.',
    cause: 'disk',
  });
  return { finding, text: `CRITICAL: ${problemText(finding)}` };
}
