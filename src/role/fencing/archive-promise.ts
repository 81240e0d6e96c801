/**
 * The archive promise: a site promises its paired site that no failover without an override opens a tenant
 * before it has claimed the epoch in their shared archive. A failover then involves the standby and the
 * archive, so a restarted primary needs an answer from only one of them (W19). Pure.
 *
 * Each site stores a *request* for that promise, with a random token, and sends it with its list of tenants.
 * The other site stores the promise, and then returns the token. A site that stops relying on a promise first
 * replaces its token, and only that releases the other site.
 *
 * The claim and the restart check must use one archive, and not a copy of it. So the request also carries the
 * site's latest stamp (`archive/identity/stamps.ts`). The other site looks for it in its own location, and
 * reports whether it was there. A mirror has the stamps of its original, but the original lacks those that
 * are written to the mirror, so a miss at either site ends both promises (W30).
 *
 * Must never release a promise on which the other site may still rely.
 */
import { z } from 'zod';

/** A location, without keys, that this site has opened for writing, and the id that it found there. */
export interface VerifiedArchive {
  readonly location: string;
  readonly archiveId: string;
  /** The latest stamp that this site has stored there, or 0. */
  readonly stamp: number;
}

/** A site's first look for a stamp of the other site. A second look could find it in a late replica. */
export interface StampLook {
  readonly stamp: number;
  /** The token that came with the stamp. The other site replaces it when it moves to another location. */
  readonly token: string;
  readonly isFound: boolean;
}

/** What this site has stored about the promises between it and one other site. */
export interface ArchivePromises {
  /** The other site's id. */
  readonly site: string;
  readonly request: (VerifiedArchive & { readonly token: string }) | null;
  /** The other site has made the promise that `request` asks for. */
  readonly isReceived: boolean;
  /** This site's promise. A withdrawn one is no longer announced, but binds until it is released. */
  readonly given: {
    readonly location: string;
    readonly token: string;
    /** The other site's latest stamp. */
    readonly stamp: number;
    readonly isWithdrawn: boolean;
  } | null;
  /** This site's last look in the archive of `request`. A stored row may lack it. */
  readonly look?: StampLook | null;
  /** The sites have the same archive id, but have not shown that it is one store. */
  readonly isCopySuspected?: true;
}

const id = z.string().max(128);

/**
 * A site's request, and the token of the other site's request if it has made that promise. `findsStamp` is
 * null until the site has looked, and absent while its stored row has no `look`.
 */
export const promiseMessage = z
  .object({
    archiveId: id,
    token: id,
    stamp: z.int(),
    promised: id.nullable(),
    findsStamp: z.boolean().nullish(),
  })
  .nullable();
export type PromiseMessage = z.output<typeof promiseMessage>;

export const noPromises = (site: string): ArchivePromises => ({
  site,
  request: null,
  isReceived: false,
  given: null,
  look: null,
});

export function messageOf({ request, given, look }: ArchivePromises): PromiseMessage {
  if (request === null) return null;
  const promised = given === null || given.isWithdrawn ? null : given.token;
  const { archiveId, token, stamp } = request;
  return {
    archiveId,
    token,
    stamp,
    promised,
    ...(look !== undefined && { findsStamp: look?.isFound ?? null }),
  };
}

export interface PromiseInput {
  /** The archive in which this site keeps the pairing's tenants. Null if it does not take part. */
  readonly own: VerifiedArchive | null;
  /** False while a third site follows this one: the primary can ask that site only through this one. */
  readonly canPromise: boolean;
  /** The other site's latest message. Undefined until that site knows the id of this one. */
  readonly heard: PromiseMessage | undefined;
  /** The look for the stamp that `stampToFind` named. Null if it named none, or the archive failed. */
  readonly look: StampLook | null;
  /** The other site reports the same location as this one, or none of its own. */
  readonly isNamedAlike: boolean;
  readonly newToken: string;
}

const isRequested = ({ request }: ArchivePromises, own: VerifiedArchive | null): boolean =>
  own?.archiveId === request?.archiveId && own?.location === request?.location;

/** The last look, unless either site may have moved since. A miss stands until the next stamp. */
function standingLook(
  stored: ArchivePromises,
  own: VerifiedArchive | null,
  heard: PromiseMessage | undefined,
): ArchivePromises['look'] {
  const { look } = stored;
  return !isRequested(stored, own) || (look?.isFound === true && look.token !== heard?.token) ? null : look;
}

/** The other site's latest stamp, unless this site has already looked for it. */
export function stampToFind(
  stored: ArchivePromises,
  own: VerifiedArchive,
  heard: PromiseMessage | undefined,
): Omit<StampLook, 'isFound'> | null {
  if (heard?.archiveId !== own.archiveId || heard.stamp === 0) return null;
  const { stamp, token } = heard;
  return standingLook(stored, own, heard)?.stamp === stamp ? null : { stamp, token };
}

export function nextPromises(stored: ArchivePromises, input: PromiseInput): ArchivePromises {
  const { own, canPromise, heard, newToken } = input;
  const { site, request, given } = stored;
  const isSameArchive = isRequested(stored, own);
  // An outage of the archive leaves the last result in force, because the promise exists for such outages.
  const look = input.look ?? standingLook(stored, own, heard);
  const isFoundHere = look === undefined ? stored.isReceived : look?.isFound;
  // A site whose stored row has no look yet keeps the promise, unless its location suggests a mirror.
  const isFoundThere = heard?.findsStamp === undefined ? input.isNamedAlike : heard.findsStamp;
  const hasSameId = own !== null && heard?.archiveId === own.archiveId;
  const isOneStore = hasSameId && isFoundHere === true && isFoundThere !== false;
  const isReceived = isOneStore && isSameArchive && heard.promised === request?.token;
  const isCopySuspected = hasSameId && (look?.isFound === false || isFoundThere === false);
  // The other site may have promised before it learned of a miss, or before its upgrade. Only a new token
  // releases it, so each new stamp comes with one.
  const isNews = stored.isCopySuspected !== true || own?.stamp !== request?.stamp;
  const releases = stored.isReceived || (isCopySuspected && isNews);
  const keepsToken = isSameArchive && (isReceived || !releases);
  const token = keepsToken && request !== null ? request.token : newToken;
  const next: Omit<ArchivePromises, 'given'> = {
    site,
    request: own && { ...own, token },
    isReceived,
    ...(look !== undefined && { look }),
    ...(isCopySuspected && { isCopySuspected }),
  };
  if (canPromise && isOneStore)
    return {
      ...next,
      given: { location: own.location, token: heard.token, stamp: heard.stamp, isWithdrawn: false },
    };
  const mayBeReliedOn = given !== null && (heard === undefined || heard?.token === given.token);
  if (!mayBeReliedOn) return { ...next, given: null };
  return { ...next, given: { ...given, stamp: heard?.stamp ?? given.stamp, isWithdrawn: true } };
}

/** The latest stamps that this site knows of, or 0. An archive that lacks either is a copy. */
export const latestStamps = ({ request, given, look }: ArchivePromises): { own: number; peer: number } => ({
  own: request?.stamp ?? 0,
  peer: Math.max(given?.stamp ?? 0, look?.stamp ?? 0),
});

/** The sites that have promised to claim their failovers in the archive with this id. */
export const sitesBoundTo = (all: readonly ArchivePromises[], archiveId: string | null): string[] =>
  all.flatMap(({ site, request, isReceived }) =>
    isReceived && request?.archiveId === archiveId ? site : [],
  );

/** The location in which this site has promised to claim a failover from the primary at `site`. */
export const locationPromisedTo = (all: readonly ArchivePromises[], site: string | null): string | null =>
  all.find(each => each.site === site)?.given?.location ?? null;
