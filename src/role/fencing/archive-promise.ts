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
 * site's latest stamp (`archive/identity/stamps.ts`), and neither site counts a location that lacks it.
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
}

const id = z.string().max(128);

/** A site's request, and the token of the other site's request if it has made that promise. */
export const promiseMessage = z
  .object({ archiveId: id, token: id, stamp: z.int(), promised: id.nullable() })
  .nullable();
export type PromiseMessage = z.output<typeof promiseMessage>;

export const noPromises = (site: string): ArchivePromises => ({
  site,
  request: null,
  isReceived: false,
  given: null,
});

export function messageOf({ request, given }: ArchivePromises): PromiseMessage {
  if (request === null) return null;
  const promised = given === null || given.isWithdrawn ? null : given.token;
  return { archiveId: request.archiveId, token: request.token, stamp: request.stamp, promised };
}

export interface PromiseInput {
  /** The archive in which this site keeps the pairing's tenants. Null if it does not take part. */
  readonly own: VerifiedArchive | null;
  /** False while a third site follows this one: the primary can ask that site only through this one. */
  readonly canPromise: boolean;
  /** The other site's latest message. Undefined from a server of a release before 0.6.0. */
  readonly heard: PromiseMessage | undefined;
  readonly newToken: string;
}

export function nextPromises(stored: ArchivePromises, input: PromiseInput): ArchivePromises {
  const { own, canPromise, heard, newToken } = input;
  const { site, request, given } = stored;
  const isSameArchive = own?.archiveId === request?.archiveId && own?.location === request?.location;
  const isReceived = isSameArchive && request !== null && heard?.promised === request.token;
  const keepsToken = isSameArchive && (isReceived || !stored.isReceived);
  const token = keepsToken && request !== null ? request.token : newToken;
  const next = { site, request: own && { ...own, token }, isReceived };
  if (canPromise && own !== null && heard?.archiveId === own.archiveId)
    return {
      ...next,
      given: { location: own.location, token: heard.token, stamp: heard.stamp, isWithdrawn: false },
    };
  const mayBeReliedOn = given !== null && (heard === undefined || heard?.token === given.token);
  return { ...next, given: mayBeReliedOn ? { ...given, isWithdrawn: true } : null };
}

/** The sites that have promised to claim their failovers in the archive with this id. */
export const sitesBoundTo = (all: readonly ArchivePromises[], archiveId: string | null): string[] =>
  all.flatMap(({ site, request, isReceived }) =>
    isReceived && request?.archiveId === archiveId ? site : [],
  );

/** The location in which this site has promised to claim a failover from the primary at `site`. */
export const locationPromisedTo = (all: readonly ArchivePromises[], site: string | null): string | null =>
  all.find(each => each.site === site)?.given?.location ?? null;
