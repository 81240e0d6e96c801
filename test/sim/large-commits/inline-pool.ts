/** A pool whose tenants run on this thread, so that a mutant reaches them and a copy of their files is a crash. */
import { cpSync, existsSync, renameSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { assert } from '../../../src/base/assert.ts';
import { reviveError } from '../../../src/base/errors.ts';
import { databasePath } from '../../../src/tenant/database-path.ts';
import type { ChannelRequest } from '../../../src/tenant/main/lost-requests.ts';
import type { WorkerChannel, WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import type { OperationName, WorkerReply, WorkerRequest } from '../../../src/tenant/worker-messages.ts';
import { TenantRequestHandler } from '../../../src/tenant/worker/request-handler.ts';

/** True ends the worker before a message of requests has run, or after it but before its replies are sent. */
export type WorkerFault = (kinds: readonly OperationName[], hasRun: boolean) => boolean;

function attach(
  isFatal: WorkerFault,
  ...[onCaptured, , , onEvent, onLost]: Parameters<WorkerPool['attach']>
): WorkerChannel {
  const pending = new Map<number, ChannelRequest>();
  const requests: WorkerRequest[] = [];
  const replies: WorkerReply[] = [];
  /** The requests that are still writing to the files in the background. */
  const flushes = new Set<number>();
  let state: 'running' | 'ending' | 'lost' = 'running';
  let directory: string | undefined;
  let nextId = 1;
  const settle = (id: number, settled) => {
    const { settler } = pending.get(id)!;
    pending.delete(id);
    settler.settle(settled);
  };
  const receive = (reply: WorkerReply): void => {
    if (reply.kind === 'captured') onCaptured(reply);
    else if (reply.kind === 'answer') settle(reply.id, reply);
    else if (reply.kind === 'failure') settle(reply.id, { ...reply, error: reviveError(reply.error) });
    else if (reply.kind !== 'written') onEvent?.(reply.kind as never);
    else
      for (const [at, id] of reply.ids.entries()) {
        const value = { kind: 'done', changes: reply.changes[at], lastInsertRowid: reply.rowids[at] };
        settle(id, { kind: 'answer', sequence: reply.sequence, value });
      }
  };
  const handler = new TenantRequestHandler(1, reply => {
    if ('id' in reply) flushes.delete(reply.id);
    if (state === 'running' && replies.push(reply) === 1)
      setImmediate(() => replies.splice(0).forEach(receive));
  });
  const run = (request: WorkerRequest): void => {
    if ('id' in request && flushing.has(request.kind)) flushes.add(request.id);
    handler.handle(request);
  };
  const flushed = async (): Promise<void> => {
    do await nextTurn();
    while (flushes.size > 0);
  };
  /** Closing a database changes its files, so they are copied first and put back afterwards. */
  const lose = async (): Promise<void> => {
    await flushed();
    const files = directory === undefined ? '' : dirname(databasePath(directory));
    const hasFiles = existsSync(files);
    if (hasFiles) cpSync(files, `${files}.lost`, { recursive: true });
    run({ kind: 'close', id: 0, tenant: 1 });
    await flushed();
    if (hasFiles) {
      rmSync(files, { recursive: true });
      renameSync(`${files}.lost`, files);
    }
    state = 'lost';
    onLost?.([...pending.values()]);
  };
  const serve = (): void => {
    if (state !== 'running') return;
    const message = requests.splice(0);
    const kinds = message.map(({ kind }) => (kind === 'writes' ? 'write' : kind));
    const endsBefore = isFatal(kinds, false);
    if (endsBefore || isFatal(kinds, true)) state = 'ending';
    if (!endsBefore) message.forEach(run);
    handler.flush();
    if (state === 'ending') void lose();
  };
  const send = (kind, request, settler): void => {
    assert(state !== 'lost', 'nothing is sent to a worker after its loss was reported');
    const id = nextId++;
    pending.set(id, { kind, request, settler });
    if (kind === 'recover' || kind === 'reopen') directory = (request.database ?? request).directory;
    const { statement, foreignKeys } = request;
    const own =
      kind === 'write'
        ? { kind: 'writes', ...statement, foreignKeys, ids: [id], bytes: 0 }
        : { ...request, kind, id };
    if (requests.push({ ...own, tenant: 1 }) === 1) setImmediate(serve);
  };
  const ask: WorkerChannel['ask'] = (kind, request) =>
    new Promise((resolve, reject) =>
      send(kind, request, {
        settle: settled => (settled.kind === 'answer' ? resolve(settled.value) : reject(settled.error)),
      }),
    );
  return { send, ask, release() {} };
}

const flushing: ReadonlySet<string> = new Set([
  'lookAhead',
  'prepareCopy',
  'makeDurable',
  'verifyPages',
  'suspend',
  'close',
]);

export const inlinePool = (isFatal: WorkerFault = () => false): WorkerPool =>
  ({
    attach: (...listeners: Parameters<WorkerPool['attach']>) => attach(isFatal, ...listeners),
    tenants: 1,
    endedWork: () => undefined,
    isolate: async () => {},
    longReads: { end: async () => {} },
  }) as never;
