/**
 * An object store in an S3-compatible bucket. The SDK's retries are disabled: an attempt whose response was
 * lost may have succeeded, and a blind retry would turn that success into "exists". Every ambiguous outcome
 * (5xx, timeout, dropped connection, 409, 412) is resolved by reading back and comparing bytes. A request
 * times out when nothing moves.
 *
 * Must never need a permission outside the archive's prefix.
 */
import { Readable } from 'node:stream';
import {
  type BucketLocationConstraint,
  CreateBucketCommand,
  DeleteObjectCommand,
  GetBucketVersioningCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { isObError, ObError } from '../../base/errors.ts';
import type { MonoMs } from '../../base/scalars.ts';
import { sleep } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { tenantsPrefix } from '../layout.ts';
import { emptyListPagesMax, listedKeysMaxDefault, storeObjectBytesMax, uploadSliceBytes } from '../limits.ts';
import { checkKey, sameBytes } from '../store/object-key.ts';
import { sha256InThread } from '../segment-file.ts';
import { retryDelayMs, type StoreSurroundings } from '../store/deadline.ts';
import { printStoreLocation, type StoreAccess } from '../store/location.ts';
import { S3Connection, type S3Location } from './connection.ts';
import { type S3Failure, s3Failure } from './failure.ts';
import { proxyAgents } from './http-proxy.ts';
import { PastVersions } from './past-versions.ts';
import { ReadPace } from './read-pace.ts';
import { contentMd5, Transfer } from './transfer.ts';

export interface S3StoreOptions extends StoreSurroundings {
  readonly location: S3Location;
  /** The initial region. The store may redirect to another. */
  readonly region: string;
  /** The environment, which may name an HTTP proxy. */
  readonly variables: Readonly<Record<string, string | undefined>>;
}

export class S3ObjectStore implements ObjectStore {
  readonly name: string;
  readonly traits = { keepsVersions: false, isBilled: true };
  readonly #options: S3StoreOptions;
  readonly #connection: S3Connection;
  readonly #pace = new ReadPace();
  /** For errors, which may come from a proxy and not from the store. */
  readonly #proxyNote: string;
  readonly #bucket: string;
  readonly #prefix: string;
  /** Set if the location has `as_of`. */
  readonly #past: PastVersions | null;
  #versioning: Promise<boolean> | undefined;

  constructor(options: S3StoreOptions) {
    const { location, region, variables, timing } = options;
    this.#options = options;
    this.#bucket = location.bucket;
    this.#prefix = location.prefix === '' ? '' : `${location.prefix}/`;
    this.name = printStoreLocation(location);
    const agents = proxyAgents(variables, timing.requestMs, location.endpoint);
    this.#proxyNote =
      agents === undefined ? '' : ' (HTTPS_PROXY or HTTP_PROXY is set; NO_PROXY lists exceptions)';
    this.#connection = new S3Connection(location, region, agents);
    this.#past =
      location.asOf === undefined
        ? null
        : new PastVersions(this.name, location.asOf / 1_000, request =>
            this.#retrying('ListBucketVersions', transfer =>
              this.#connection.client.send(
                new ListObjectVersionsCommand({ Bucket: this.#bucket, ...request }),
                transfer.options,
              ),
            ),
          );
  }

  /** The bucket exists, or is created if the location says create=true. */
  async preflight(access: StoreAccess): Promise<void> {
    if (access !== 'read') this.#mustBeWritable();
    await this.#mustHavePast();
    // Any request reports a missing bucket, and a listing is billed at the higher price.
    if (access === 'existing') return;
    try {
      await this.list(tenantsPrefix, { max: 1 });
    } catch (error) {
      const mayCreate = this.#options.location.create && access === 'begin';
      if (!mayCreate || !isObError(error, 'OBS_ARCHIVE_NO_DESTINATION')) throw error;
      await this.#retrying('CreateBucket', transfer => this.#createBucket(transfer));
    }
  }

  #mustBeWritable(): void {
    if (this.#past !== null) throw new ObError('OBS_ARCHIVE_READ_ONLY', { dest: this.name });
  }

  async #mustHavePast(): Promise<void> {
    const { location, clock } = this.#options;
    if (location.asOf === undefined) return;
    const invalid = (why: string): ObError =>
      new ObError('OBS_ARCHIVE_URI_INVALID', {
        location: this.name,
        why,
        nextStep: 'To read the bucket as it is now, leave out as_of.',
      });
    if (location.asOf > clock.wall()) throw invalid('as_of is in the future');
    if (!(await this.#retrying('GetBucketVersioning', transfer => this.#mayKeepVersions(transfer))))
      throw invalid('as_of needs a bucket with versioning');
  }

  async #createBucket(transfer: Transfer): Promise<void> {
    const { client, region } = this.#connection;
    const needsRegion = this.#options.location.endpoint === null && region !== 'us-east-1';
    const place = { CreateBucketConfiguration: { LocationConstraint: region as BucketLocationConstraint } };
    try {
      await client.send(
        new CreateBucketCommand({ Bucket: this.#bucket, ...(needsRegion ? place : {}) }),
        transfer.options,
      );
    } catch (error) {
      if (s3Failure(error).name !== 'BucketAlreadyOwnedByYou') throw error;
    }
  }

  get(key: string): Promise<Uint8Array | undefined> {
    return this.#read(key);
  }

  async getRange(key: string, start: number, length: number): Promise<Uint8Array | undefined> {
    return length === 0 ? new Uint8Array(0) : this.#read(key, `bytes=${start}-${start + length - 1}`);
  }

  async #read(key: string, range?: string): Promise<Uint8Array | undefined> {
    checkKey(key);
    const version = await this.#past?.versionOf(this.#prefix + key);
    if (this.#past !== null && version === undefined) return undefined;
    await this.#pace.turn();
    return this.#retrying(`${version === undefined ? 'GET' : 'GetObjectVersion'} ${key}`, async transfer => {
      try {
        return await this.#get(key, transfer, range, version);
      } catch (error) {
        if (range !== undefined && s3Failure(error).status === 416) return new Uint8Array(0);
        throw error;
      }
    });
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<'created' | 'exists'> {
    checkKey(key);
    this.#mustBeWritable();
    const { clock, random, timing } = this.#options;
    const giveUpAt = clock.now() + timing.operationMs;
    let why = 'no response';
    for (let attempt = 0; ; attempt += 1) {
      const doubt = await this.#once(transfer => this.#put(key, bytes, true, transfer)).catch(s3Failure);
      if (doubt === undefined) return 'created';
      if (doubt.kind === 'refused') throw this.#error(`PUT ${key}`, doubt);
      why = doubt.why;
      // Whatever made the outcome uncertain, the object now in the store decides it.
      const there = await this.#readBack(key, giveUpAt as MonoMs);
      if (there !== undefined && there !== 'silent') return sameBytes(there, bytes) ? 'created' : 'exists';
      if (clock.now() >= giveUpAt)
        throw new ObError('OBS_ARCHIVE_OUTCOME_UNKNOWN', { dest: this.name, key, why });
      await sleep(clock, retryDelayMs(attempt, random));
    }
  }

  async put(key: string, bytes: Uint8Array, sha256?: string): Promise<void> {
    checkKey(key);
    this.#mustBeWritable();
    await this.#retrying(`PUT ${key}`, transfer => this.#put(key, bytes, false, transfer, sha256));
  }

  async delete(key: string): Promise<void> {
    checkKey(key);
    this.#mustBeWritable();
    await this.#retrying(`DELETE ${key}`, async transfer => {
      const command = new DeleteObjectCommand({ Bucket: this.#bucket, Key: this.#prefix + key });
      await this.#connection.client.send(command, transfer.options);
    });
  }

  async list(prefix: string, options: { after?: string; max?: number } = {}): Promise<string[]> {
    const max = options.max ?? listedKeysMaxDefault;
    if (this.#past !== null) {
      const found = await this.#past.list(
        this.#prefix + prefix,
        options.after ? this.#prefix + options.after : '',
        max,
      );
      return found.map(key => key.slice(this.#prefix.length));
    }
    const keys: string[] = [];
    const seen = new Set([options.after]);
    let token: string | undefined;
    // A truncated page may be short or empty, for example where the bucket has many delete markers.
    for (let emptyPages = 0; keys.length < max;) {
      const after = keys.at(-1) ?? options.after ?? '';
      const command = new ListObjectsV2Command({
        Bucket: this.#bucket,
        Prefix: this.#prefix + prefix,
        MaxKeys: Math.min(1_000, max - keys.length),
        ContinuationToken: token,
        StartAfter: token === undefined && after !== '' ? this.#prefix + after : undefined,
      });
      await this.#pace.turn();
      const page = await this.#retrying(`LIST ${prefix}`, transfer =>
        this.#connection.client.send(command, transfer.options),
      );
      const found = (page.Contents ?? [])
        .map(({ Key = '' }) => Key.slice(this.#prefix.length))
        .filter(key => isListedAfter(key, after) && !seen.has(key));
      for (const key of found) seen.add(key);
      keys.push(...found);
      if (page.IsTruncated !== true) break;
      token = page.NextContinuationToken || undefined;
      emptyPages = found.length > 0 ? 0 : emptyPages + 1;
      if (emptyPages > (token === undefined ? 0 : emptyListPagesMax)) {
        const why = `LIST ${prefix}: the store reports more keys, but does not return them`;
        throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: this.name, why });
      }
    }
    return keys.slice(0, max);
  }

  close(): Promise<void> {
    this.#connection.client.destroy();
    return Promise.resolve();
  }

  async #get(
    key: string,
    transfer: Transfer,
    range?: string,
    version?: string,
    wasListed = false,
  ): Promise<Uint8Array | undefined> {
    const command = new GetObjectCommand({
      Bucket: this.#bucket,
      Key: this.#prefix + key,
      VersionId: version,
      ...(range === undefined ? {} : { Range: range }),
    });
    try {
      const answer = await this.#connection.client.send(command, transfer.options);
      const announced = answer.ContentLength ?? 0;
      if (announced > storeObjectBytesMax) throw new Error(`${key} has ${announced} bytes`);
      if (!(answer.Body instanceof Readable)) throw new Error('the response has no body');
      const bytes = await transfer.download(answer.Body, announced);
      await this.#noteVersion(answer.VersionId, transfer);
      return bytes;
    } catch (error) {
      const failure = s3Failure(error);
      if (failure.status === 404) {
        if (failure.name === 'NoSuchBucket') throw this.#noBucket();
        return undefined;
      }
      if (failure.cause === 'cold') throw new ObError('OBS_ARCHIVE_COLD_STORAGE', { dest: this.name, key });
      if (failure.cause !== 'permission') throw error;
      // AWS and Ceph hide that an object is missing from credentials that may not list the whole bucket.
      if (await this.#isUnlisted(key)) return undefined;
      if (wasListed) throw error;
      // The object may have been created between the refusal and the listing.
      return this.#get(key, transfer, range, version, true);
    }
  }

  #isUnlisted(key: string): Promise<boolean> {
    return this.list(key, { max: 1 }).then(
      ([first]) => first !== key,
      (error: unknown) => (isObError(error, 'OBS_ARCHIVE_DENIED') ? false : Promise.reject(error)),
    );
  }

  async #put(
    key: string,
    bytes: Uint8Array,
    ifAbsent: boolean,
    transfer: Transfer,
    sha256?: string,
  ): Promise<undefined> {
    const command = new PutObjectCommand({
      Bucket: this.#bucket,
      Key: this.#prefix + key,
      Body: bytes,
      ContentLength: bytes.length,
      // A bucket with Object Lock requires a checksum, and this is the only kind that every store accepts.
      ContentMD5: await contentMd5(bytes),
      ...(ifAbsent ? { IfNoneMatch: '*' } : {}),
    });
    if (bytes.length > uploadSliceBytes) {
      // The signature covers the content by this hash, which the SDK would compute on the event loop.
      const hash = sha256 ?? (await sha256InThread(bytes));
      command.middlewareStack.add(
        next => call => {
          const request = call.request as { headers: Record<string, string>; body: unknown };
          request.headers['x-amz-content-sha256'] = hash;
          request.body = transfer.upload(bytes);
          return next(call);
        },
        { step: 'build', priority: 'low' },
      );
    }
    const { VersionId } = await this.#connection.client.send(command, transfer.options);
    await this.#noteVersion(VersionId, transfer);
  }

  /** Reads count too, because the plan of a purge writes nothing. */
  async #noteVersion(id: string | undefined, transfer: Transfer): Promise<void> {
    if (id !== undefined && id !== 'null') this.traits.keepsVersions = await this.#mayKeepVersions(transfer);
  }

  /** Some stores return version ids but keep no versions. One that does not say is assumed to keep them. */
  #mayKeepVersions(transfer: Transfer): Promise<boolean> {
    this.#versioning ??= this.#connection.client
      .send(new GetBucketVersioningCommand({ Bucket: this.#bucket }), transfer.options)
      .then(
        ({ Status }) => Status !== undefined,
        () => true,
      );
    return this.#versioning;
  }

  /** Returns the object's bytes, undefined if it is missing, or `silent` if still unknown at the deadline. */
  async #readBack(key: string, giveUpAt: MonoMs): Promise<Uint8Array | undefined | 'silent'> {
    const { clock, random } = this.#options;
    for (let attempt = 0; ; attempt += 1) {
      try {
        return await this.#once(transfer => this.#get(key, transfer));
      } catch (error) {
        if (error instanceof ObError && error.kind !== 'unavailable') throw error;
        const failure = s3Failure(error);
        if (failure.kind === 'refused') throw this.#error(`GET ${key}`, failure);
        if (clock.now() >= giveUpAt) return 'silent';
        await sleep(clock, retryDelayMs(attempt, random));
      }
    }
  }

  /** For operations that may be repeated: until they work, are refused, or the deadline has passed. */
  async #retrying<T>(what: string, attemptOnce: (transfer: Transfer) => Promise<T>): Promise<T> {
    const { clock, random, timing } = this.#options;
    const giveUpAt = clock.now() + timing.operationMs;
    for (let attempt = 0; ; attempt += 1) {
      try {
        return await this.#once(attemptOnce);
      } catch (error) {
        if (error instanceof ObError && error.kind !== 'unavailable') throw error;
        const failure = s3Failure(error);
        if (failure.kind === 'refused') throw this.#error(what, failure);
        if (clock.now() >= giveUpAt)
          throw new ObError(
            'OBS_ARCHIVE_UNAVAILABLE',
            { dest: this.name, why: `${what}: ${failure.why}${this.#proxyNote}` },
            error,
          );
        await sleep(clock, retryDelayMs(attempt, random));
      }
    }
  }

  /** A refused request had no effect, so it is resent with corrected region, clock offset or credentials. */
  async #once<T>(attempt: (transfer: Transfer) => Promise<T>): Promise<T> {
    const { clock, timing, watch } = this.#options;
    const corrected = new Set<S3Failure['cause']>();
    for (;;) {
      try {
        const request = new Transfer(clock, timing.requestMs).run(attempt);
        return await (watch?.(request, error => s3Failure(error).kind === 'refused') ?? request);
      } catch (error) {
        const failure = s3Failure(error);
        if (corrected.has(failure.cause) || !this.#connection.correct(failure)) throw error;
        corrected.add(failure.cause);
      }
    }
  }

  #noBucket(): ObError {
    return new ObError('OBS_ARCHIVE_NO_DESTINATION', { dest: this.name });
  }

  #error(what: string, { name, status, cause, why: answer }: S3Failure): ObError {
    const details = { dest: this.name, why: `${what}: ${answer}${this.#proxyNote}` };
    if (name === 'NoSuchBucket') return this.#noBucket();
    if (status === 501) return new ObError('OBS_ARCHIVE_NO_CONDITIONAL_WRITES', details);
    if (cause === 'full') return new ObError('OBS_ARCHIVE_FULL', details);
    if (cause === 'clock') return new ObError('OBS_ARCHIVE_CLOCK_SKEW', details);
    if (cause === 'region')
      return new ObError('OBS_ARCHIVE_WRONG_REGION', { ...details, region: this.#connection.region });
    if (cause !== 'permission') return new ObError('OBS_ARCHIVE_DENIED', details);
    const [action = ''] = what.split(' ');
    const permission = permissions[action] ?? `s3:${action}`;
    const nextStep = `Grant these credentials ${permission} for ${this.#bucket}/${this.#prefix}*, or use other credentials.`;
    return new ObError('OBS_ARCHIVE_DENIED', { ...details, nextStep });
  }
}

/** S3 lists in byte order. SeaweedFS lists folder by folder, and so puts `a/x` before `a-b/x`. */
const isListedAfter = (key: string, other: string): boolean =>
  key > other || key.replaceAll('/', '\0') > other.replaceAll('/', '\0');

const permissions: Readonly<Record<string, string>> = {
  GET: 's3:GetObject',
  PUT: 's3:PutObject',
  DELETE: 's3:DeleteObject',
  LIST: 's3:ListBucket',
};
