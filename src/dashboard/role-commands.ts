/** Loads the records of the commands that have changed roles, which name their callers. */
import { concernsTenant } from '../api/cluster/changed-tenants.ts';
import { type ClusterEvent, isRoleCommand } from '../api/cluster/event-types.ts';
import { api } from './live.ts';

const recordsMax = 1_000;

/** Oldest first. A command for many tenants is recorded under none of them, so the page selects it. */
export async function loadRoleCommands(tenant: string | null): Promise<ClusterEvent[]> {
  const [audited, reported] = await Promise.all([
    api.call('event-list', { module: 'AUDIT', limit: recordsMax }),
    api.call('event-list', { module: 'ROLE', limit: recordsMax }),
  ]);
  return [...audited.filter(each => isRoleCommand(each.event)), ...reported.filter(isReportedCommand)]
    .filter(each => tenant === null || concernsTenant(each, tenant))
    .sort((one, other) => one.time - other.time);
}

/** Another site has run it. */
export const isReportedCommand = ({ event }: ClusterEvent): boolean => event === 'COMMAND';
