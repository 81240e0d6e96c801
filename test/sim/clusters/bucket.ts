/**
 * An S3 bucket in memory. Only the SDK's `send` is replaced, so the product's adapter retries, reads back and
 * maps errors as it does with a real store. A server's access key is its name.
 */
import { Readable } from 'node:stream';
import { S3Client, S3ServiceException } from '@aws-sdk/client-s3';
// The product loads this on demand, which virtual time would not wait for.
import '../../../src/archive/s3/object-store.ts';
import { must } from '../../../src/base/assert.ts';
import { sleep } from '../../../src/platform/clock.ts';
import { processNamed } from './process.ts';
import { slowRequestMs, type StandIn, standInOf, type View } from './store-views.ts';

interface Request {
  readonly Key?: string;
  readonly Body?: Uint8Array;
  readonly IfNoneMatch?: string;
  readonly Range?: string;
  readonly Prefix?: string;
  readonly MaxKeys?: number;
  readonly StartAfter?: string;
  readonly ContinuationToken?: string;
}

type Objects = Map<string, Uint8Array>;

const refusal = (httpStatusCode: number, name: string): Error =>
  Object.assign(
    new S3ServiceException({ name, message: name, $fault: 'client', $metadata: { httpStatusCode } }),
    { Code: name },
  );

// A command that opens a bucket without keys must not ask the instance metadata service for them.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

export class SimBucket {
  readonly location = 's3://archive';
  readonly objects: Objects = new Map();
  readonly standIns: Record<StandIn, Objects> = {
    empty: new Map(),
    foreign: new Map(),
    older: new Map(),
    mirror: new Map(),
  };
  /** Whether this conditional write of an existing key is accepted, as by a store that loses a race. */
  losesRace: (key: string) => boolean = () => false;
  /** The objects as they were when the earlier copy was taken. One that is written again is not cold. */
  #old = new Set<Uint8Array>();

  /** Takes over all S3 clients of this process. */
  constructor(viewOf: (host: string) => View | undefined) {
    const respond = this.#respond.bind(this);
    Object.assign(S3Client.prototype, {
      async send(this: S3Client, { constructor, input }: { input: Request }) {
        const { accessKeyId: host } = await this.config.credentials();
        const [process, view] = [processNamed(host), viewOf(host)];
        if (view?.state === 'silent') return new Promise(() => {});
        const action = constructor.name.replace(/Command$/, '');
        process.count('archive', `${action} ${input.Key ?? input.Prefix}`);
        if (view?.state === 'slow') await sleep(process.clock, slowRequestMs);
        return process.io(async () => respond(action, input, view));
      },
    });
  }

  keepCopy(): void {
    this.standIns.older = new Map(this.objects);
    this.#old = new Set(this.objects.values());
  }

  #respond(action: string, request: Request, view: View | undefined): object {
    const state = view?.state;
    const standIn = standInOf(state);
    const objects = standIn === undefined ? this.objects : this.standIns[standIn];
    const isCold = (bytes: Uint8Array): boolean => state === 'cold-storage' && this.#old.has(bytes);
    const { Key: key = '' } = request;
    const there = objects.get(key);
    if (state === 'denied' || (state === 'read-only' && /^(Put|Delete)/.test(action)))
      throw refusal(403, 'AccessDenied');
    switch (action) {
      case 'PutObject': {
        const bytes = Uint8Array.from(must(request.Body, 'a body'));
        if (view?.state === 'full' && !view.room.take(bytes.length || 1))
          throw refusal(507, 'XMinioStorageFull');
        if (request.IfNoneMatch === '*' && there !== undefined && !this.losesRace(key))
          throw refusal(412, 'PreconditionFailed');
        objects.set(key, bytes);
        view?.room.free(there?.length ?? 0);
        return {};
      }
      case 'GetObject': {
        if (there === undefined) throw refusal(404, 'NoSuchKey');
        if (isCold(there)) throw refusal(403, 'InvalidObjectState');
        const [start = 0, last = Infinity] = request.Range?.match(/\d+/g)?.map(Number) ?? [];
        if (request.Range !== undefined && start >= there.length) throw refusal(416, 'InvalidRange');
        const bytes = there.subarray(start, last + 1);
        return { ContentLength: bytes.length, Body: Readable.from([bytes]) };
      }
      case 'DeleteObject':
        objects.delete(key);
        view?.room.free(there?.length ?? 0);
        return {};
      case 'ListObjectsV2': {
        const {
          Prefix = '',
          MaxKeys = 1_000,
          StartAfter = '',
          ContinuationToken: after = StartAfter,
        } = request;
        const found = [...objects].filter(([name]) => name.startsWith(Prefix) && name > after);
        const Contents = found
          .sort(([one], [other]) => (one < other ? -1 : 1))
          .slice(0, MaxKeys)
          .map(([Key, bytes]) => ({
            Key,
            Size: bytes.length,
            StorageClass: isCold(bytes) ? 'GLACIER' : 'STANDARD',
          }));
        return { Contents, IsTruncated: found.length > MaxKeys, NextContinuationToken: Contents.at(-1)?.Key };
      }
      case 'GetBucketVersioning':
        return {};
      default:
        throw refusal(405, 'MethodNotAllowed');
    }
  }
}
