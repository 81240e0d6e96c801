/** What `status` says of a server that cannot be asked about its tenants. */
import { type Finding, newFinding } from '../../api/status/findings.ts';
import { problemText } from '../../api/status/problem.ts';
import type { AboutServer } from '../../client/api-client.ts';

interface Obstacle {
  readonly finding: Finding;
  readonly text: string;
}

const waitingStep =
  'To form a new cluster, run obstandby cluster bootstrap --servers HOST:PORT,… on one of its servers. To join an existing cluster, run obstandby cluster add-server HOST:PORT on one of its members.';

export function obstacleOf({ state, isDiskStuck, clusterName, pid }: AboutServer): Obstacle | null {
  if (state === 'WAITING') {
    const problem = { problem: 'This server belongs to no cluster', nextStep: waitingStep };
    return {
      finding: newFinding('critical', 'cluster', problem),
      text: `${clusterName}: waiting to join a cluster, pid ${pid}\n${waitingStep}`,
    };
  }
  if (isDiskStuck !== true) return null;
  const finding = newFinding('critical', 'cluster', {
    problem: `the disk of this server of ${clusterName} (pid ${pid}) does not finish its writes`,
    nextStep:
      'Check the device of its data directory. To see which server has taken over, run obstandby status at another server or site.',
    cause: 'disk',
  });
  return { finding, text: `CRITICAL: ${problemText(finding)}` };
}
