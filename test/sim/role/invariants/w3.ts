/**
 * W3: whatever was interrupted, running the commands again ends with one primary and nothing unfinished. A
 * short election at another site fails no command.
 */
import { isUnfinished } from '../../../../src/role/row.ts';
import type { RoleInvariant } from './invariant.ts';

export const w3: RoleInvariant = {
  id: 'W3',
  check(world) {
    const judged = new Set<Error>();
    for (const [token, outcome] of world.replies) {
      if (outcome.kind !== 'failed' || outcome.error.code !== 'OBS_PEER_NOT_LEADER') continue;
      // A command that joins a running one shares its error, so only the first of them is judged.
      if (judged.has(outcome.error)) continue;
      judged.add(outcome.error);
      // The site may have become unreachable during its election.
      const given = world.commands.get(token);
      if (given?.silences === world.silences) return `${given.command.kind} did not wait for an election`;
    }
    return null;
  },
  atRest(world) {
    const unfinished = world.sites.filter(site => isUnfinished(site.row));
    if (unfinished.length > 0) {
      return `unfinished: ${unfinished.map(({ name, row }) => `${name} at ${row.step}`).join(', ')}`;
    }
    const primaries = world.primaries();
    const refusal = primaries[0]?.core?.view().writesRefused ?? null;
    // The archiver, and the next switchover, go by what the core says.
    if (refusal !== null) return `the primary at rest says that it takes no writes: ${refusal.message}`;
    const names = primaries.map(site => site.name).join(', ');
    return primaries.length === 1 ? null : `${primaries.length} primaries at rest: ${names}`;
  },
};
