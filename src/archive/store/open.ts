/** Opens an archive store from its location string and runs the preflight check. */
import { failureOf, isObError, ObError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { Random } from '../../platform/random.ts';
import { ArchiveKey, encryptedStore } from '../encryption.ts';
import { FileObjectStore } from '../file/object-store.ts';
import { checkedStore, type ExpectedId } from '../identity/checked-store.ts';
import { isWrongArchive } from '../identity/id-object.ts';
import { probeKeptMs, probeSetUpRounds } from '../limits.ts';
import { isBrokenCondition, probeConditionalWrites, probeWrite } from './probe.ts';
import type { S3ObjectStore } from '../s3/object-store.ts';
import { defaultStoreTiming, type StoreTiming } from './deadline.ts';
import { parseStoreLocation, type StoreAccess, type StoreLocation } from './location.ts';
import type { RequestWatch } from './responsiveness.ts';
import { guardVersioning, isVersioned } from './versioning-guard.ts';

/** What a site remembers of one location's tests of conditional writes. */
export interface TestHistory {
  /** Throws if the store is refused because of an earlier failure. */
  mustBeClean(): Promise<void>;
  addFailure(failure: { dest: string; why: string; isVersioned: boolean }): Promise<void>;
}

export interface StoreEnvironment {
  readonly clock: Clock;
  readonly random: Random;
  /** The AWS_* environment variables. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** The server's data directory, which no archive may share. Null if there is no server. */
  readonly dataDirectory: string | null;
  readonly timing?: StoreTiming;
  /** Is told of every request, including those of opening the store. */
  readonly watch?: RequestWatch;
  readonly access: StoreAccess;
  /** Objects are read and written as they are stored, whatever key the location names. */
  readonly isRaw?: boolean;
  /** The store refuses every request while the location does not have this id. */
  readonly expectedId?: ExpectedId;
  /** When each store last passed the concurrent write probe. All opens on a server share this map. */
  readonly probedAt?: Map<string, number>;
  /** Absent if there is no server. */
  readonly history?: TestHistory;
}

/**
 * Opens `file:///dir` or `s3://bucket/prefix?…`. Throws OBS_ARCHIVE_URI_INVALID,
 * OBS_ARCHIVE_IN_DATA_DIRECTORY, OBS_ARCHIVE_NO_DESTINATION, OBS_ARCHIVE_PREFLIGHT_FAILED,
 * OBS_ARCHIVE_NO_CONDITIONAL_WRITES, OBS_ARCHIVE_BUCKET_VERSIONED, OBS_ARCHIVE_KEY_FILE, OBS_ARCHIVE_DENIED,
 * OBS_ARCHIVE_UNAVAILABLE.
 */
export async function openObjectStore(location: string, environment: StoreEnvironment): Promise<ObjectStore> {
  const parsed = parseStoreLocation(location, environment.variables);
  const key =
    parsed.keyFile === undefined || environment.isRaw === true ? null : await ArchiveKey.read(parsed.keyFile);
  const store =
    parsed.kind === 'file'
      ? await existingFileStore(parsed, environment)
      : await s3Store(parsed, environment);
  const { expectedId } = environment;
  try {
    if (parsed.kind === 's3') await expectedId?.check(store, 0);
    await store.preflight(environment.access);
    if (environment.access === 'write' || environment.access === 'begin')
      await probe(store, parsed.kind, environment);
  } catch (error) {
    await store.close();
    throw error;
  }
  const guarded = parsed.kind === 's3' ? guardedBucket(store, environment) : store;
  const checked =
    expectedId === undefined ? guarded : checkedStore(guarded, expectedId, parsed.kind === 'file');
  return key === null ? checked : encryptedStore(checked, key);
}

function guardedBucket(store: ObjectStore, environment: StoreEnvironment): ObjectStore {
  const { clock, access } = environment;
  // The catalogue writes through this access, and needs no conditional writes.
  if (access === 'read') return store;
  const isProven = access !== 'existing' && isVersioned(store);
  return guardVersioning(store, { clock, isProven, prove: () => proveConditions(store, environment) });
}

/** The tenants that open one store within a short time share the test of concurrent writers. */
async function probe(
  store: ObjectStore,
  kind: StoreLocation['kind'],
  environment: StoreEnvironment,
): Promise<void> {
  await environment.history?.mustBeClean();
  if (kind === 's3' && environment.access === 'begin') environment.probedAt?.delete(proofKey(store));
  // The preflight check of a directory has just written a file.
  if (kind === 's3' && hasProof(proofKey(store), environment)) await probeWrite(store, environment.random);
  // A site knows a location's id once it has set it up. A directory relies on link(), which has no race.
  const isNew = kind === 's3' && environment.expectedId?.value === undefined;
  const rounds = isNew && !hasProof(allRoundsKey(store), environment) ? probeSetUpRounds : 1;
  await proveConditions(store, environment, rounds);
}

/** A backup of many tenants to one new location runs the rounds once, and not for each tenant. */
const allRoundsKey = (store: ObjectStore): string => `all rounds ${store.name}`;

/** A test from before a bucket became versioned says nothing about it now. */
const proofKey = (store: ObjectStore): string =>
  isVersioned(store) ? `versioned ${store.name}` : store.name;

function hasProof(key: string, { clock, probedAt = new Map() }: StoreEnvironment): boolean {
  for (const [name, at] of probedAt) if (clock.now() - at >= probeKeptMs) probedAt.delete(name);
  return probedAt.has(key);
}

async function proveConditions(store: ObjectStore, environment: StoreEnvironment, rounds = 1): Promise<void> {
  const { clock, random, probedAt, expectedId, history } = environment;
  if (hasProof(proofKey(store), environment)) return;
  try {
    await probeConditionalWrites(store, random, rounds);
  } catch (error) {
    if (isBrokenCondition(error)) {
      for (const key of [store.name, proofKey(store), allRoundsKey(store)]) probedAt?.delete(key);
      // Storage that was exchanged during the test accepts a second write too.
      if (await isExchanged(store, expectedId)) throw error;
      const why = String(error.details['why']);
      await history?.addFailure({ dest: store.name, why, isVersioned: isVersioned(store) });
    }
    if (!isVersioned(store) || !isObError(error, 'OBS_ARCHIVE_NO_CONDITIONAL_WRITES')) throw error;
    throw new ObError('OBS_ARCHIVE_BUCKET_VERSIONED', { dest: store.name }, error);
  }
  // A newly opened store does not know yet that its bucket is versioned.
  for (const key of [store.name, proofKey(store)]) probedAt?.set(key, clock.now());
  if (rounds > 1) probedAt?.set(allRoundsKey(store), clock.now());
}

const isExchanged = async (store: ObjectStore, expectedId: ExpectedId | undefined): Promise<boolean> =>
  expectedId !== undefined && isWrongArchive(await failureOf(expectedId.check(store, 0)));

/** Loaded on demand: the SDK would be a large part of a process that archives to a directory. */
async function s3Store(
  location: Extract<StoreLocation, { kind: 's3' }>,
  { clock, random, variables, watch, timing = defaultStoreTiming }: StoreEnvironment,
): Promise<S3ObjectStore> {
  const [adapter, { profileRegion }] = await Promise.all([
    import('../s3/object-store.ts'),
    import('../s3/connection.ts'),
  ]);
  const region = location.region ?? (await profileRegion(variables)) ?? 'us-east-1';
  return new adapter.S3ObjectStore({ clock, random, timing, watch, location, region, variables });
}

/**
 * For a location that is opened later, when log is wanted from it: throws OBS_ARCHIVE_URI_INVALID and
 * OBS_ARCHIVE_IN_DATA_DIRECTORY. The archive may be away now.
 */
export async function checkLocation(
  location: string,
  environment: Omit<StoreEnvironment, 'access' | 'random'>,
): Promise<void> {
  const parsed = parseStoreLocation(location, environment.variables);
  if (parsed.kind !== 'file') return;
  try {
    await fileStore(parsed, environment).apart();
  } catch (error) {
    // The check is repeated when the store is opened.
    if (!isObError(error) || error.code === 'OBS_ARCHIVE_IN_DATA_DIRECTORY') throw error;
  }
}

/** Prefers a directory named with literal percent escapes, as an existing archive may be there. */
async function existingFileStore(
  location: Extract<StoreLocation, { kind: 'file' }>,
  environment: StoreEnvironment,
): Promise<FileObjectStore> {
  if (location.undecodedDirectory !== undefined) {
    const store = fileStore({ ...location, directory: location.undecodedDirectory }, environment);
    try {
      await store.preflight('read');
      return store;
    } catch (error) {
      if (!isObError(error, 'OBS_ARCHIVE_NO_DESTINATION')) throw error;
    }
  }
  return fileStore(location, environment);
}

const fileStore = (
  { directory, create, mode }: Extract<StoreLocation, { kind: 'file' }>,
  {
    clock,
    dataDirectory,
    expectedId,
    watch,
    timing = defaultStoreTiming,
  }: Omit<StoreEnvironment, 'access' | 'random'>,
): FileObjectStore =>
  new FileObjectStore({ directory, create, mode, clock, dataDirectory, expectedId, timing, watch });
