/**
 * What sites that share only an archive would otherwise tell each other over the network: how far a site's
 * standbys are, and how much a failover has lost. Each object has one writer, and is not encrypted.
 *
 * Anyone who can write to the archive can write a report, so none may change a role or delete anything.
 */
import { z } from 'zod';
import { parseJson } from '../codec/json-bytes.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { keyPart, standbyReportsPrefix, TenantLayout } from './layout.ts';
import { siteReportsMax } from './limits.ts';

const count = z.int().min(0);
const word = z.string().min(1).max(128);
const incarnations = z.array(word);

const standbyReport = z.object({
  kind: z.literal('standby-report'),
  site: word,
  name: word,
  /** The tenants that the site follows. */
  pattern: word,
  /** In microseconds since 1970, by the writer's clock. */
  time: count,
  /** A running site with standbys replaces the report well within this time. */
  validMs: count,
  /** The standbys that are in sync and could fail over, and the largest lag among them. */
  ready: incarnations,
  lagMs: count,
  unready: incarnations,
  /** The tenants that the site has taken over, and archives here. */
  primaries: incarnations,
  /** The last tenant, by name or incarnation, whose archive a restore at the site has found damaged. */
  damage: z.object({ tenant: word, time: count }).optional(),
});

const lossReport = z.object({
  kind: z.literal('loss-report'),
  site: word,
  /** The epoch that the site wrote last, and the one that stopped it. */
  ownEpoch: count,
  epoch: count,
  forkLsn: count,
  suffix: z.object({ transactions: count, end: z.object({ lsn: count, scn: count, checksum: z.int() }) }),
});

const siteReport = z.discriminatedUnion('kind', [standbyReport, lossReport]);

export type StandbyReport = z.output<typeof standbyReport>;
export type LossReport = z.output<typeof lossReport>;

export const decodeSiteReport = (bytes: Uint8Array): StandbyReport | LossReport | undefined =>
  siteReport.safeParse(parseJson(new TextDecoder().decode(bytes))).data;

const encode = (report: StandbyReport | LossReport): Uint8Array =>
  new TextEncoder().encode(`${JSON.stringify(report)}\n`);

/** An object that is damaged, or has a later format, counts as no report. */
async function readReports(store: ObjectStore, prefix: string): Promise<(StandbyReport | LossReport)[]> {
  const keys = await store.list(prefix, { max: siteReportsMax });
  const objects = await Promise.all(keys.map(key => store.get(key)));
  return objects.flatMap(bytes => (bytes && decodeSiteReport(bytes)) ?? []);
}

const standbyReportKey = (site: string): string => `${standbyReportsPrefix}${keyPart(site)}`;

export const writeStandbyReport = (store: ObjectStore, report: StandbyReport): Promise<void> =>
  store.put(standbyReportKey(report.site), encode(report));

export const deleteStandbyReport = (store: ObjectStore, { site }: StandbyReport): Promise<void> =>
  store.delete(standbyReportKey(site));

export const readStandbyReports = async (store: ObjectStore): Promise<StandbyReport[]> =>
  (await readReports(store, standbyReportsPrefix)).filter(report => report.kind === 'standby-report');

export const writeLossReport = (store: ObjectStore, incarnation: string, report: LossReport): Promise<void> =>
  store.put(`${new TenantLayout(incarnation).losses(report.forkLsn)}${report.ownEpoch}`, encode(report));

/** The reports of the old primaries that have counted from this fork point. */
export async function readLossReports(
  store: ObjectStore,
  incarnation: string,
  forkLsn: number,
): Promise<LossReport[]> {
  const reports = await readReports(store, new TenantLayout(incarnation).losses(forkLsn));
  return reports.filter(report => report.kind === 'loss-report');
}
