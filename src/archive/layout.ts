/**
 * The key layout of an archive. A tenant's directory is named after its incarnation, which never changes and
 * is the same on every site, so sites that use different tenant names share one chain.
 *
 *     archive-id, archive-id.<id>                      see `identity/id-object.ts`
 *     stamps/<site>.<paired site>                      see `identity/stamps.ts`
 *     leases/<enrolment>/<10 digits>, alive-<site>     see `role/observer/archive-core.ts`
 *     standbys/<site>                                  see `site-reports.ts`
 *     inline-log, prune-manifests                      unused flags, which some locations have
 *     tenants/<name>/<incarnation>                     pointer for lookup by name
 *     tenant-<incarnation>/format                      tenant identity and format version
 *     tenant-<incarnation>/head                        hint: number of a recent manifest
 *     tenant-<incarnation>/manifest/<20 digits>        the chain; only milestones remain of its old part
 *     tenant-<incarnation>/pruned-<milestone>          a prunable chain may lack manifests after this one
 *     tenant-<incarnation>/loss-<fork LSN>-<epoch>     see `site-reports.ts`
 *     tenant-<incarnation>/round-…/piece-…/stream-…/<start LSN>-<end LSN>.<hash>   segments
 *     tenant-<incarnation>/backup/<start SCN>-<nonce>/{record,piece-…}             base backups
 *     catalogue/<key id>/{small,full}-<nonce>.<hash>   the catalogue of the sites that write here
 *     events/<key id>/<site>/{small,full}-<label>.<hash>   see `events/objects.ts`
 *     quiet/<incarnation>/<epoch>-<SCN>{.<writer>.<ticket>,=final}   marker of an idle tenant
 *     quiet/<incarnation>/<epoch>-<SCN>.<writer>.<ticket>.beacon     see `beacon.ts`
 *     quiet/<incarnation>/0-awake                      see `watermark/cold-markers.ts`
 *     clock/<incarnation>/<from>-<to>                  times for which a wrong clock spoiled the SCNs
 *     watermarks/<writer>                              how long this writer's tenants stayed idle
 *     watermarks/<writer>.{anchor,notice}-<number>     see `watermark/writer.ts`
 *     watermarks/<writer>.call                         a notice for a beacon is waiting
 *     watermarks/<writer>.failover-<id>                cold tenants that the paired site has taken over
 *
 * The names of segments and backup chunks include a hash of their content, so a repeated or late write stores
 * the same bytes.
 */
import { assert } from '../base/assert.ts';
import type { LogStreamId, Lsn, Scn } from '../base/scalars.ts';
import { isBeacon } from './watermark/beacon.ts';
import type { QuietMarker, Ticket } from './watermark/format.ts';

const digits = (value: number, width: number): string => {
  const text = String(value);
  assert(Number.isSafeInteger(value) && value >= 0 && text.length <= width, 'a number fits its name');
  return text.padStart(width, '0');
};

/** Any text as a part of a key: what is not `[A-Za-z0-9._-]` becomes `=XX` per UTF-8 byte. */
export const keyPart = (text: string): string => {
  assert(text !== '', 'a part of a key is not empty');
  if (/^[\w-]+$/.test(text)) return text;
  return [...new TextEncoder().encode(text)]
    .map(byte => {
      const character = String.fromCharCode(byte);
      return /[A-Za-z0-9_-]/.test(character) ? character : `=${digits16(byte)}`;
    })
    .join('');
};

const digits16 = (byte: number): string => byte.toString(16).toUpperCase().padStart(2, '0');

/** The text that `keyPart` made this of. */
export const keyPartText = (part: string): string => {
  const bytes: number[] = [];
  for (let at = 0; at < part.length; at += 1) {
    if (part[at] === '=') {
      bytes.push(Number.parseInt(part.slice(at + 1, at + 3), 16) & 0xff);
      at += 2;
    } else bytes.push(part.charCodeAt(at));
  }
  return new TextDecoder().decode(Uint8Array.from(bytes));
};

export const directoriesPrefix = 'tenant-';
export const tenantsPrefix = 'tenants/';
export const tenantPointerKey = (name: string, incarnation: string): string =>
  `${tenantsPrefix}${keyPart(name)}/${keyPart(incarnation)}`;

export const cataloguePrefix = 'catalogue/';
export const standbyReportsPrefix = 'standbys/';

export const holdsData = (key: string): boolean =>
  /^(catalogue\/|events\/|tenant-[^/]+\/(round-|backup\/[^/]+\/piece-))/.test(key);

export const isManifestKey = (key: string): boolean => /^tenant-[^/]+\/manifest\//.test(key);

export const clockSpansPrefix = (incarnation: string): string => `clock/${keyPart(incarnation)}/`;
export const markersPrefix = 'quiet/';
export const watermarksPrefix = 'watermarks/';

/** Null unless the key is that of a marker with a ticket. */
export function parseMarkerKey(
  key: string,
): { readonly epoch: number; readonly ticket: Ticket; readonly isBeacon: boolean } | null {
  const [, epoch, writer, number, beacon] =
    /\/(\d{10})-\d+\.([\w-]+)\.(\d{1,15})(\.beacon)?$/.exec(key) ?? [];
  return writer === undefined
    ? null
    : { epoch: Number(epoch), ticket: { writer, number: Number(number) }, isBeacon: beacon !== undefined };
}

export const writerOfKey = (key: string): string => key.slice(watermarksPrefix.length).split('.')[0] ?? '';

export class WriterLayout {
  readonly watermark: string;
  /** The key prefix of the writer's anchors and notices. */
  readonly prefix: string;

  constructor(writer: string) {
    this.watermark = `${watermarksPrefix}${writer}`;
    this.prefix = `${this.watermark}.`;
  }

  get call(): string {
    return `${this.prefix}call`;
  }

  anchor(number: number): string {
    return `${this.prefix}anchor-${number}`;
  }

  notice(ticket: number): string {
    return `${this.prefix}notice-${ticket}`;
  }

  ticketOfNotice(key: string): number | null {
    const [, ticket] = /^notice-(\d+)$/.exec(key.slice(this.prefix.length)) ?? [];
    return ticket === undefined ? null : Number(ticket);
  }
}

export const leasesPrefix = 'leases/';

export class LeaseLayout {
  readonly #directory: string;

  constructor(enrolment: string) {
    this.#directory = `${leasesPrefix}${keyPart(enrolment)}/`;
  }

  entry(number: number): string {
    return `${this.#directory}${digits(number, 10)}`;
  }

  /** A site overwrites this to show that it is alive. */
  sign(site: string): string {
    return `${this.#directory}alive-${keyPart(site)}`;
  }
}

export class TenantLayout {
  readonly directory: string;
  readonly markers: string;

  constructor(incarnation: string) {
    const part = keyPart(incarnation);
    this.directory = `${directoriesPrefix}${part}/`;
    this.markers = `${markersPrefix}${part}/`;
  }

  /** A marker sorts after those that it replaces. */
  marker({ epoch, end, scn, ticket }: QuietMarker): string {
    const key = `${this.markers}${digits(epoch, 10)}-${digits(scn, 16)}`;
    if (ticket === null) return `${key}=final`;
    return `${key}.${ticket.writer}.${ticket.number}${isBeacon({ end }) ? '.beacon' : ''}`;
  }

  get format(): string {
    return `${this.directory}format`;
  }

  get head(): string {
    return `${this.directory}head`;
  }

  get manifests(): string {
    return `${this.directory}manifest/`;
  }

  manifest(number: number): string {
    assert(number >= 1, 'manifests are numbered from 1');
    return `${this.manifests}${digits(number, 20)}`;
  }

  pruned(milestone: number): string {
    return `${this.directory}pruned-${milestone}`;
  }

  losses(forkLsn: number): string {
    return `${this.directory}loss-${forkLsn}-`;
  }

  segment(where: {
    roundId: number;
    pieceId: number;
    stream: LogStreamId;
    start: Lsn;
    end: Lsn;
    sha256: string;
  }): string {
    const piece = `round-${digits(where.roundId, 6)}/piece-${digits(where.pieceId, 6)}/stream-${where.stream}`;
    const range = `${digits(where.start, 16)}-${digits(where.end, 16)}`;
    return `${this.directory}${piece}/${range}.${where.sha256.slice(0, 16)}`;
  }

  get backups(): string {
    return `${this.directory}backup/`;
  }

  backupId(startScn: Scn, nonce: string): string {
    return `${digits(startScn, 16)}-${nonce.slice(0, 8)}`;
  }

  backupRecord(id: string): string {
    return `${this.backups}${keyPart(id)}/record`;
  }

  backupPiece(id: string, index: number, sha256: string): string {
    return `${this.backups}${keyPart(id)}/piece-${digits(index, 7)}.${sha256.slice(0, 16)}`;
  }
}
