/**
 * The format object of a tenant's archive directory, which records the tenant incarnation and the format
 * version. It is written on first use and checked on every later use. Readers that know only a tenant name,
 * or nothing, find the directory through the pointers under `tenants/`. A copy of an archive may lack
 * either object, so a reader makes do with the other, or with the catalogue.
 */
import { z } from 'zod';
import { isObError, ObError } from '../base/errors.ts';
import { type LogStreamId, logStreamId } from '../base/scalars.ts';
import { parseJson } from '../codec/json-bytes.ts';
import { decodeManifest } from '../codec/manifest.ts';
import type { Clock } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { Random } from '../platform/random.ts';
import { readCatalogue } from './catalogue/objects.ts';
import { ManifestChain } from './chain/manifest-chain.ts';
import {
  directoriesPrefix,
  keyPart,
  keyPartText,
  TenantLayout,
  tenantPointerKey,
  tenantsPrefix,
} from './layout.ts';
import { SegmentShelf } from './segment-shelf.ts';
import { objectExists, orCold, unlessCold } from './store/cold-storage.ts';
import { listAll, listFolders } from './store/listing.ts';

/** Version 2 is an encrypted archive. Plain archives stay at version 1, which every release reads. */
const plainVersion = 1;
const encryptedVersion = 2;

export interface ArchivedTenant {
  /** The tenant's name at the writing site. Other sites may use different names. */
  readonly name: string;
  /** The incarnation is the same at every site of this tenant, and never changes. */
  readonly incarnation: string;
  readonly stream: LogStreamId;
}

export type TenantPointer = Pick<ArchivedTenant, 'name' | 'incarnation'>;

/** What a site needs to write to a tenant's archive. */
export interface ArchiveAccess {
  readonly store: ObjectStore;
  readonly tenant: ArchivedTenant;
  readonly siteId: string;
  readonly clock: Clock;
  readonly random: Random;
}

export interface WantedTenant {
  readonly incarnation?: string;
  /** The tenant's name, or its incarnation, which users give if several tenants have had the name. */
  readonly name?: string;
}

const schema = z.object({
  magic: z.literal('obstandby archive'),
  version: z.number().int().min(1),
  name: z.string(),
  incarnation: z.string(),
  stream: z.number().int().min(1),
  keyId: z.string().optional(),
});

/**
 * Claims the directory for this tenant, or checks that the tenant owns it. Throws OBS_ARCHIVE_FOREIGN,
 * OBS_ARCHIVE_FORMAT_NEWER.
 */
export async function ensureFormat(store: ObjectStore, tenant: ArchivedTenant): Promise<void> {
  const layout = new TenantLayout(tenant.incarnation);
  const keyId = store.traits?.keyId;
  const version = keyId === undefined ? plainVersion : encryptedVersion;
  const content = { magic: 'obstandby archive', version, ...tenant, keyId };
  const bytes = new TextEncoder().encode(`${JSON.stringify(content)}\n`);
  const outcome = await orCold(store.putIfAbsent(layout.format, bytes));
  if (isObError(outcome)) await mustReadNewestLog(store, tenant, outcome);
  else if (outcome === 'exists') await readFormat(store, tenant.incarnation, tenant.stream);
  await store.put(tenantPointerKey(tenant.name, tenant.incarnation), bytes);
}

/** As `ensureFormat`, for a directory that is expected to exist: it writes only if something is missing. */
export async function checkFormat(store: ObjectStore, tenant: ArchivedTenant): Promise<void> {
  const { name, incarnation, stream } = tenant;
  const [format, hasPointer] = await Promise.all([
    orCold(readFormat(store, incarnation, stream)),
    objectExists(store, tenantPointerKey(name, incarnation)),
  ]);
  if (format === undefined || !hasPointer) await ensureFormat(store, tenant);
  else if (isObError(format)) await mustReadNewestLog(store, tenant, format);
}

/**
 * Stands in for a format object in cold storage. Data under a second key would make the archive unreadable,
 * and only the right key reads the log that is there.
 */
async function mustReadNewestLog(store: ObjectStore, tenant: ArchivedTenant, cold: ObError): Promise<void> {
  const layout = new TenantLayout(tenant.incarnation);
  const newest = (await new ManifestChain(store, layout, tenant).load()).state.segments.at(-1);
  if (newest === undefined) throw cold;
  await new SegmentShelf(store, layout, tenant).fetch(newest);
}

/** Rewrites the format object and tenant pointer if either is missing. A restore finds the tenant by both. */
export async function repairFormat(store: ObjectStore, tenant: ArchivedTenant): Promise<void> {
  const { name, incarnation } = tenant;
  for (const key of [new TenantLayout(incarnation).format, tenantPointerKey(name, incarnation)])
    if (!(await objectExists(store, key))) return ensureFormat(store, tenant);
}

/** Checks only the key. Throws OBS_ARCHIVE_KEY_MISMATCH if the tenant's archive has another key or no key. */
export async function mustHaveKey(store: ObjectStore, incarnation: string): Promise<void> {
  try {
    await readFormat(store, incarnation);
  } catch (error) {
    if (!isObError(error) || error.code === 'OBS_ARCHIVE_KEY_MISMATCH') throw error;
  }
}

/** What a `format` object or a tenant's pointer says, of any version; undefined if it is neither. */
export const decodeFormat = (bytes: Uint8Array): z.output<typeof schema> | undefined =>
  schema.safeParse(parseJson(new TextDecoder().decode(bytes))).data;

/**
 * Returns a directory's tenant, or undefined if that incarnation has no archive. Throws
 * OBS_ARCHIVE_KEY_MISMATCH.
 */
async function readFormat(
  store: ObjectStore,
  incarnation: string,
  stream?: LogStreamId,
  key = new TenantLayout(incarnation).format,
): Promise<ArchivedTenant | undefined> {
  const bytes = await store.get(key);
  if (bytes === undefined) return undefined;
  const dest = store.name;
  const found = decodeFormat(bytes);
  if (found === undefined)
    throw new ObError('OBS_ARCHIVE_CORRUPT', { dest, key, why: 'it is not a valid format object' });
  if (found.version > encryptedVersion)
    throw new ObError('OBS_ARCHIVE_FORMAT_NEWER', { dest, key, version: found.version });
  if (found.incarnation !== incarnation || (stream !== undefined && found.stream !== stream)) {
    throw new ObError('OBS_ARCHIVE_FOREIGN', {
      dest,
      found: `tenant ${found.name}, incarnation ${found.incarnation}, log stream ${found.stream}`,
      wanted: `incarnation ${incarnation}${stream === undefined ? '' : `, log stream ${stream}`}`,
    });
  }
  const keyId = store.traits?.keyId;
  if (found.keyId !== keyId) {
    throw new ObError('OBS_ARCHIVE_KEY_MISMATCH', {
      dest,
      found: found.keyId === undefined ? 'not encrypted' : `encrypted with key ${found.keyId}`,
      given: keyId === undefined ? 'no key_file' : `key ${keyId}`,
    });
  }
  return { name: found.name, incarnation, stream: logStreamId(found.stream) };
}

/**
 * The tenant a reader wants. Throws OBS_ARCHIVE_NO_TENANT, OBS_ARCHIVE_FOREIGN (other tenants are there),
 * OBS_ARCHIVE_TENANT_AMBIGUOUS, OBS_ARCHIVE_FORMAT_NEWER.
 */
export async function findTenant(store: ObjectStore, wanted: WantedTenant): Promise<ArchivedTenant> {
  const dest = store.name;
  // The restore of a whole site must not list all tenants for each of them.
  const exact = wanted.incarnation ?? /^[\da-f-]{36}$/.exec(wanted.name ?? '')?.[0];
  if (exact !== undefined) {
    const found = await unlessCold(readFormat(store, exact), undefined);
    if (found !== undefined) return found;
  }
  const isWanted = ({ name, incarnation }: TenantPointer): boolean =>
    wanted.incarnation === undefined
      ? wanted.name === undefined || [name, incarnation].includes(wanted.name)
      : wanted.incarnation === incarnation;
  const pointers = await listTenants(store);
  if (!pointers.some(isWanted)) pointers.push(...(await tenantsWithoutPointer(store, pointers, exact)).found);
  const label =
    wanted.name ?? (wanted.incarnation === undefined ? 'any tenant' : `incarnation ${wanted.incarnation}`);
  if (pointers.length === 0) throw new ObError('OBS_ARCHIVE_NO_TENANT', { dest, wanted: label });
  const all = pointers.map(({ name, incarnation }) => `${name} (${incarnation})`).join(', ');
  const matching = pointers.filter(isWanted);
  const [first] = matching;
  if (first === undefined) throw new ObError('OBS_ARCHIVE_FOREIGN', { dest, found: all, wanted: label });
  const isUnique = matching.every(({ incarnation }) => incarnation === first.incarnation);
  const chosen = isUnique ? first.incarnation : wanted.name && (await livingOwner(store, wanted.name));
  if (!chosen) throw new ObError('OBS_ARCHIVE_TENANT_AMBIGUOUS', { dest, found: all });
  const format = await unlessCold(readFormat(store, chosen), null);
  const pointerKey = tenantPointerKey(first.name, chosen);
  const found =
    format ??
    (await unlessCold(readFormat(store, chosen, undefined, pointerKey), null)) ??
    (await (format === null ? listedTenant(store, first.name, chosen) : cataloguedTenant(store, chosen)));
  if (found === undefined) throw new ObError('OBS_ARCHIVE_NO_TENANT', { dest, wanted: label });
  return found;
}

/**
 * For a format object in cold storage. The pointer's key has the name, and the newest manifest the stream. A
 * wrong key then shows only when data is read.
 */
async function listedTenant(
  store: ObjectStore,
  name: string,
  incarnation: string,
): Promise<ArchivedTenant | undefined> {
  const key = (await listAll(store, new TenantLayout(incarnation).manifests)).at(-1);
  const stream = await streamOf(store, key);
  return stream && { name, incarnation, stream };
}

async function streamOf(
  store: ObjectStore,
  manifestKey: string | undefined,
): Promise<LogStreamId | undefined> {
  const bytes = manifestKey === undefined ? undefined : await store.get(manifestKey);
  const decoded = bytes && decodeManifest(bytes);
  return decoded !== undefined && 'manifest' in decoded ? decoded.manifest.stream : undefined;
}

/** A deletion begins with the pointer and the format object, so only a living tenant may lack both. */
async function cataloguedTenant(
  store: ObjectStore,
  incarnation: string,
): Promise<ArchivedTenant | undefined> {
  const [key] = await store.list(new TenantLayout(incarnation).manifests, { max: 1 });
  const stream = await streamOf(store, key);
  if (stream === undefined) return undefined;
  const record = (await readCatalogue(store))?.tenant(incarnation);
  return record?.drop === null ? { name: record.name, incarnation, stream } : undefined;
}

/**
 * Looks at all other directories, or `only` one. `nameless` lists the incarnations that nothing describes.
 */
export async function tenantsWithoutPointer(
  store: ObjectStore,
  pointers: readonly TenantPointer[],
  only?: string,
): Promise<{ readonly found: TenantPointer[]; readonly nameless: string[] }> {
  const known = new Set(['', ...pointers.map(({ incarnation }) => incarnation)]);
  const all = only === undefined ? (await listFolders(store, directoriesPrefix)).map(keyPartText) : [only];
  const found: TenantPointer[] = [];
  const nameless: string[] = [];
  for (const incarnation of all.filter(each => !known.has(each))) {
    const layout = new TenantLayout(incarnation);
    const format = await store.get(layout.format);
    const tenant = (format && decodeFormat(format)) ?? (await cataloguedTenant(store, incarnation));
    if (tenant !== undefined) found.push({ name: tenant.name, incarnation });
    // A folder of other files, or another archive, may have such a name too.
    else if ((await store.list(layout.manifests, { max: 1 })).length > 0) nameless.push(incarnation);
  }
  return { found, nameless };
}

async function livingOwner(store: ObjectStore, name: string): Promise<string | undefined> {
  const owners = (await readCatalogue(store))?.ownersAt();
  return owners?.find(({ tenant, rivals }) => tenant.name === name && rivals.length === 0)?.tenant
    .incarnation;
}

/** Tenants of an archive, by LIST: may miss very new ones. */
export async function listTenants(store: ObjectStore): Promise<TenantPointer[]> {
  const keys = await listAll(store, tenantsPrefix);
  return keys.flatMap(key => {
    const [name, incarnation, ...more] = key.slice(tenantsPrefix.length).split('/');
    if (name === undefined || incarnation === undefined || more.length > 0) return [];
    const pointer = { name: keyPartText(name), incarnation: keyPartText(incarnation) };
    return keyPart(pointer.name) === name ? [pointer] : [];
  });
}
