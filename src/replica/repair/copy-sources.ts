/** Lists the sites and archives that may have a copy of a tenant, and fetches a scratch copy. */
import { join } from 'node:path';
import { addressText } from '../../base/address.ts';
import { unlessFailed } from '../../base/errors.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { holdsWrites } from '../../role/row.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import { whileSpaceLasts } from '../creation/restore-space.ts';
import type { ScratchTenant } from '../creation/scratch-work.ts';
import { type CreatedFiles, createFromArchive, createFromNetwork } from '../creation/standby-creation.ts';
import type { TenantHost } from '../host.ts';
import { routesTo } from '../leader/peer-link.ts';
import type { ReplicaIdentity } from '../storage/replica-log.ts';

export type CopySource =
  | { readonly origin: 'source' | 'site'; readonly route: PeerRoute }
  | { readonly origin: 'archive'; readonly location: string };

/** Has no credentials. */
export const sourceName = (source: CopySource): string =>
  source.origin === 'archive'
    ? publicLocation(source.location)
    : source.route.addresses.map(addressText).join(';');

/** The other sites come first, because an archive may lag and a restore replays all log since a backup. */
export async function copySources(
  { store, catalogue }: TenantHost,
  { id }: ReplicaIdentity,
): Promise<CopySource[]> {
  const row = await store.role(id);
  const { restoreSource, archiveDest, sourceEnd } = await store.startState(id);
  const service = restoreSource?.service ?? null;
  const logins = [service ?? [], (await store.followers(id)).map(({ route }) => route)].flat();
  // After a cold handover, the row names the other site before the source does.
  const named = row.unfollowed ?? row.unopened?.address ?? null;
  const routes = named === null ? logins : routesTo(named, logins);
  const isSource = (route: PeerRoute): boolean =>
    !holdsWrites(row) && (route === service || row.unfollowed !== undefined);
  const reported = sourceEnd?.archive ?? null;
  const paired =
    reported === null || !catalogue ? undefined : await unlessFailed(catalogue.withKeys(reported));
  const locations = new Set(
    [archiveDest?.location ?? [], restoreSource?.location ?? [], paired ?? []].flat(),
  );
  return [
    ...routes.map((route): CopySource => ({ origin: isSource(route) ? 'source' : 'site', route })),
    ...[...locations].map((location): CopySource => ({ origin: 'archive', location })),
  ];
}

/** The copy reaches the end that its source had when the copy began. The caller closes its log. */
export function fetchCopy(
  { host, signal: closing }: ScratchTenant,
  tenant: ReplicaIdentity,
  source: CopySource,
): Promise<CreatedFiles> {
  const { incarnation } = tenant;
  return whileSpaceLasts(host, tenant.name, closing, async signal => {
    const course = { progress: () => {}, signal };
    if (source.origin === 'archive') {
      const [path = '', query = ''] = source.location.split('?');
      const settings = query.split('&').filter(each => each !== '' && !each.startsWith('tenant='));
      const location = `${path}?${[...settings, `tenant=${incarnation}`].join('&')}`;
      return createFromArchive(host, tenant, location, { kind: 'end' }, course, incarnation);
    }
    // The damaged file is no base: reading it here would drop the locks of an engine that has it open.
    const path = join(host.dataDirectory, 'empty.db');
    await host.disk.replaceFile(path, new Uint8Array(0));
    return createFromNetwork(host, tenant, source.route, course, { path, incarnation });
  });
}
