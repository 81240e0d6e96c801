/** A pool whose tenants run on this thread, so that a mutant reaches them and a copy of their files is a crash. */
import { reviveError } from '../../../src/base/errors.ts';
import type { Settler, WorkerChannel, WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import type { WorkerReply, WorkerRequest } from '../../../src/tenant/worker-messages.ts';
import { TenantRequestHandler } from '../../../src/tenant/worker/request-handler.ts';

const attach: WorkerPool['attach'] = (onCaptured, _onCorrupt, _movable, onEvent) => {
  const pending = new Map<number, Settler<unknown>>();
  const requests: WorkerRequest[] = [];
  let nextId = 1;
  const settle = (id: number, settled) => {
    const settler = pending.get(id)!;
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
  const replies: WorkerReply[] = [];
  const handler = new TenantRequestHandler(1, reply => {
    if (replies.push(reply) === 1) setImmediate(() => replies.splice(0).forEach(receive));
  });
  const serve = (): void => {
    for (const request of requests.splice(0)) handler.handle(request);
    handler.flush();
  };
  const send = (kind, request, settler): void => {
    const id = nextId++;
    pending.set(id, settler);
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
};

export const inlinePool = (): WorkerPool =>
  ({ attach, tenants: 1, isolate: async () => {}, longReads: { end: async () => {} } }) as never;
