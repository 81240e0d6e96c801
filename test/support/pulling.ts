/** For tests of a standby that pulls: log to be pulled, an archive of it, and a wait for the puller. */
import { roleEpoch } from '../../src/base/scalars.ts';
import type { LogStream } from '../../src/logstream/log-stream.ts';
import type { ArchiveSource, StandbyPuller } from '../../src/standby/puller.ts';
import { append } from './peer-sites.ts';
import { until } from './wait.ts';

export const texts = (count: number, of = 'row'): string[] =>
  Array.from({ length: count }, (_, i) => `${of} ${i}`);

export async function appendAll(log: LogStream, all: readonly string[]): Promise<void> {
  for (const text of all) await append(log, text);
}

type Status = ReturnType<StandbyPuller['status']>;

export const untilStatus = (puller: StandbyPuller, holds: (status: Status) => boolean): Promise<Status> =>
  until(String(holds), () => puller.status(), holds);

/** The archive of a log that is still all there. */
export const archiveOf = (
  log: LogStream,
  upTo = () => log.state().end,
): ArchiveSource & { reads: number } => ({
  name: 'archive of the test',
  reads: 0,
  async read(from, bytesMax) {
    this.reads += 1;
    if (from.lsn >= upTo().lsn) return undefined;
    const chunk = await log.read(from.lsn, bytesMax);
    return { chunk, archivedEnd: upTo(), epoch: roleEpoch(1) };
  },
  close: () => Promise.resolve(),
});
