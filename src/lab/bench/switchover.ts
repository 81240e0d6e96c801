/**
 * Write downtime during a switchover with 16 clients, for a tenant without an archive and for one that both
 * sites archive to a directory. Also checks that no acknowledged commit is lost.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Ledger } from '../ledger.ts';
import type { LocalSite } from '../local-site.ts';
import { type Bench, type BenchContext, type Figures, median, mustBeZero } from './bench.ts';
import { credentialsOf, rootPassword, sourceAt, startSite } from './primary-site.ts';

const clients = 16;
const settleMs = 30_000;
const loadMs = 1000;

type Sites = readonly [LocalSite, LocalSite];

interface Subject {
  readonly name: string;
  readonly ledger: Ledger;
  readonly gapsMs: number[];
}

async function createSubject(sites: Sites, name: string, archive: string | null): Promise<Subject> {
  const [first, second] = sites;
  await first.api.call('tenant-create', { name, rootPassword });
  await second.api.call('standby-create', { name, source: sourceAt(first.addresses.peerAddress, name) });
  for (const { api } of archive === null ? [] : sites) {
    await api.call('archive-dest', { name, dest: `LOCATION=${archive}?create=true` });
    await api.call('archive-start', { name });
  }
  const ledger = new Ledger(sites, credentialsOf(name));
  await ledger.prepare(first.sqlPort);
  return { name, ledger, gapsMs: [] };
}

async function switchTwice(
  context: BenchContext,
  sites: Sites,
  { name, ledger, gapsMs }: Subject,
): Promise<void> {
  ledger.start(clients);
  try {
    for (const standby of sites.toReversed()) {
      await ledger.nextAcknowledgement(settleMs);
      await sleep(loadMs);
      const startedMs = performance.now();
      const { steps } = await standby.api.call('switchover', { name });
      const gapMs = await ledger.downtimeSince(startedMs, settleMs);
      gapsMs.push(gapMs);
      const times = steps.map(({ step, ms }) => `${step} ${ms}`).join(', ');
      context.note(
        `${name} to ${standby.name}: ${Math.round(gapMs)} ms without an acknowledged commit (${times})`,
      );
    }
  } finally {
    await ledger.stop();
  }
}

async function run(context: BenchContext): Promise<Figures> {
  const { directory } = context;
  await using first = await startSite('bench-a', directory);
  await using second = await startSite('bench-b', directory);
  const sites: Sites = [first, second];
  const plain = await createSubject(sites, 'plain', null);
  const archived = await createSubject(sites, 'archived', pathToFileURL(join(directory, 'archive')).href);
  for (let round = 0; round < context.rounds; round += 1)
    for (const subject of [plain, archived]) await switchTwice(context, sites, subject);
  let lostCommits = 0;
  for (const { ledger } of [plain, archived])
    lostCommits += ledger.missingFrom(await ledger.rowsAt(sites[0].sqlPort)).length;
  return {
    gapMsMedian: median(plain.gapsMs),
    gapMsMax: Math.max(...plain.gapsMs),
    archiveGapMsMedian: median(archived.gapsMs),
    archiveGapMsMax: Math.max(...archived.gapsMs),
    lostCommits,
    commits: plain.ledger.acknowledged.size + archived.ledger.acknowledged.size,
  };
}

export const switchoverBench: Bench = {
  name: 'switchover',
  description: 'write downtime during a switchover with 16 clients, with and without an archive',
  goals: { gapMsMedian: { atMost: 500 }, archiveGapMsMedian: { atMost: 500 }, lostCommits: mustBeZero },
  run,
};
