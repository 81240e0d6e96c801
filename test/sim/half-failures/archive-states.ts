/** The states of the archive: each half-failure, for one site or for both. */
import { halfFailures } from '../clusters/store-views.ts';
import type { State } from './world.ts';

const places = { primary: [0], standby: [1], both: [0, 1] } as const;

export const archiveStates: readonly State[] = halfFailures.flatMap(failure =>
  Object.entries(places).map(
    ([place, indexes]): State => ({
      name: `${failure} archive at ${place}`,
      isInCi: place === 'both',
      ...(failure === 'cold-storage' && { store: 'bucket' }),
      async prepare(world) {
        if (failure === 'foreign' && world.begun.length === 0) await world.foundForeignArchive();
        await world.scheduler.io(world.archive.keepCopy());
      },
      begin: ({ archive, sites }) =>
        archive.fail(
          failure,
          indexes.map(index => sites[index]),
        ),
      heal: ({ archive }) => archive.heal(),
    }),
  ),
);
