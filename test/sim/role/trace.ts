/**
 * The story of a run of roles, for whoever replays a seed: a line whenever a site, a link or the archive has
 * changed.
 */
import type { ModelSite } from './site.ts';
import type { World } from './world.ts';

/** Returns what is to be called after every event. It only looks: a traced run is the same run. */
export function tracer(say: (line: string) => void): (world: World) => void {
  const said = new Map<string, string>();
  return world => {
    const tell = (subject: string, state: string, besides = ''): void => {
      if (said.get(subject) === state) return;
      said.set(subject, state);
      say(`${world.now / 1000} ${subject}: ${state}${besides}`);
    };
    const { epoch, site } = world.chain.head();
    tell('transport', world.options.transport);
    tell('cut', [...world.cut].join(' ') || 'nothing');
    tell('archive', `${world.chain.up ? (world.chain.fault ?? 'up') : 'down'}, epoch ${epoch} of ${site}`);
    for (const each of world.sites) tell(each.name, stateOf(each), `, log ends at ${each.end.lsn}`);
  };
}

function stateOf({ up, writable, row, restoreSource, followers }: ModelSite): string {
  if (!up) return 'down';
  const { operation, sealed, fenced, primary, certificate } = row;
  const openings = row.openings.map(({ epoch, site, cut }) => `${epoch}${site}@${cut.lsn}`);
  return [
    `${row.role} of epoch ${row.epoch} [${openings.join(' ')}]`,
    writable && 'WRITABLE',
    operation && `${operation.kind} ${operation.id} at ${row.step}`,
    sealed && `sealed for ${sealed.target?.site ?? sealed.arbiter}`,
    fenced &&
      `fenced by ${fenced.by.epoch}${fenced.by.site}, ${fenced.suffix?.transactions ?? '?'} unshipped`,
    primary && `primary ${primary.epoch}${primary.site}`,
    restoreSource && `source ${restoreSource}`,
    followers.size > 0 && `followers ${[...followers].join(' ')}`,
    certificate && `${certificate.lostTransactions ?? '?'} lost since epoch ${certificate.oldEpoch}`,
  ]
    .filter(part => typeof part === 'string')
    .join(', ');
}
