/** Connects to either kind of observer, and checks one before the sites enrol with it. */
import { publicLocation } from '../../archive/store/location.ts';
import { ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import type { Enrolment } from '../../role/observer/protocol.ts';
import { ArchiveObserver } from './archive-observer.ts';
import { archiveTiming, controlCallMs } from './limits.ts';
import type { ArchiveRoute, ObserverLink, ObserverRoute } from './observer-link.ts';
import type { FailoverPorts } from './ports.ts';

export const cannotEnable = (why: string, next: string): ObError =>
  new ObError('OBS_FAILOVER_REFUSED', { what: 'enable automatic failover', why, next });

/** An address, or a location without its keys. */
export const observerName = (route: ObserverRoute): string =>
  'archive' in route ? publicLocation(route.archive) : route.address;

export function linkTo(
  ports: FailoverPorts,
  { observer, user }: { readonly observer: ObserverRoute; readonly user: string },
  enrolment: Enrolment,
): ObserverLink {
  if (!('archive' in observer)) return ports.connectObserver(observer);
  // The enrolment stays with its location, and takes only newer keys from the site's setting.
  const location = (): string => {
    const current = ports.sharedArchive(user)?.location ?? observer.archive;
    return placeOf(current) === placeOf(observer.archive) ? current : observer.archive;
  };
  return new ArchiveObserver(ports, enrolment, location);
}

/** The archive that this site shares with the paired site of `user`. Throws OBS_FAILOVER_REFUSED. */
export function archiveRoute(ports: FailoverPorts, user: string): ArchiveRoute {
  const { name } = ports.site;
  const { location = null, stamp } = ports.sharedArchive(user) ?? {};
  if (location === null)
    throw cannotEnable(
      `${name} has no archive`,
      'set archive.location, or let an observer join with obstandby invite observer',
    );
  if (stamp === 'found') return { archive: location };
  throw cannotEnable(
    `${name} has not found the other site's stamp in ${publicLocation(location)}`,
    stamp === 'missed'
      ? 'give both sites the same archive, and not a copy or a mirror of it'
      : 'check with obstandby status that both sites reach one archive, and repeat the command',
  );
}

export async function probeObserver(ports: FailoverPorts, route: ObserverRoute): Promise<void> {
  if ('archive' in route)
    return (await ports.openArchive(route.archive, 'write', archiveTiming(controlCallMs))).close();
  const link = ports.connectObserver(route);
  await link.probe(controlCallMs).finally(() => link.close());
}

/**
 * Why the archive must revoke no lease now, or null. A revocation in a copy or a mirror would not stop the
 * site that reads the original.
 */
export function archiveDoubt(ports: FailoverPorts, user: string): string | null {
  const shared = ports.sharedArchive(user);
  if (shared === null) return `${ports.site.name} is still starting`;
  return shared.stamp === 'missed' ? "the sites do not find each other's stamps in the archive" : null;
}
