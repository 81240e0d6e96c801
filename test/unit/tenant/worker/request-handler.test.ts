/** A member of a batch that lacked room, and runs again after the rest of its batch has committed. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { growthMarginBytes } from '../../../../src/tenant/limits.ts';
import type { WorkerReply, WorkerRequest } from '../../../../src/tenant/worker-messages.ts';
import { TenantRequestHandler } from '../../../../src/tenant/worker/request-handler.ts';
import { StatementRunner } from '../../../../src/tenant/worker/statement-runner.ts';

const session = 1;
const statementOf = (sql: string) => ({ sql, parameters: [], rowsMax: 10, internal: false });
const write = (id: number, sql: string) => ({
  kind: 'writes',
  ...statementOf(sql),
  ids: [id],
  bytes: sql.length,
  foreignKeys: false,
});

test.each([
  ['stock', 'OBS_TENANT_SERIALIZATION', 0],
  ['other', 'done', 1],
])('an optimistic transaction that runs again after a write to %s: %s', async (table, outcome, sales) => {
  const directory = mkdtempSync(join(tmpdir(), 'obs-handler-'));
  const replies: WorkerReply[] = [];
  const handler = new TenantRequestHandler(1, reply => replies.push(reply));
  const send = (...requests: object[]): void => {
    replies.length = 0;
    for (const request of requests) handler.handle({ tenant: 1, id: 0, ...request } as WorkerRequest);
    handler.flush();
  };
  onTestFinished(async () => {
    vi.restoreAllMocks();
    send({ kind: 'close' });
    await vi.waitUntil(() => replies.length > 0, { timeout: 20_000 });
    rmSync(directory, { recursive: true });
  });
  send({ kind: 'recover', directory, tenantName: 'shop', incarnation: 'incarnation', redoTo: 0 });
  send({ kind: 'start', mode: 'leader', pageBytes: 4096, sizeBytesMax: 0 });
  for (const name of ['stock', 'other', 'sale']) send(write(0, `CREATE TABLE ${name} (body)`));
  send({ kind: 'begin', session, access: 'recorded', foreignKeys: false });
  send({ kind: 'step', session, statement: statementOf('SELECT count(*) FROM stock') });
  send({ kind: 'beginOptimistic', session, foreignKeys: false, hasSnapshot: true });
  send({ kind: 'step', session, statement: statementOf('INSERT INTO sale VALUES (1)') });

  const runs = vi.spyOn(StatementRunner.prototype, 'runInBatch').mockImplementationOnce(() => {
    throw new ObError('OBS_SQL_DISK_FULL', { message: 'database or disk is full' });
  });
  send(
    { kind: 'transaction', id: 1, session, foreignKeys: false },
    write(2, `INSERT INTO ${table} VALUES (randomblob(${growthMarginBytes}))`),
  );
  expect(runs).toHaveBeenCalledTimes(2);
  const reply = replies.find(each => 'id' in each && each.id === 1);
  expect(reply?.kind === 'failure' ? reply.error.code : reply && 'done').toBe(outcome);
  send({ kind: 'read', statement: statementOf('SELECT count(*) FROM sale'), mayLeave: false });
  expect(replies).toMatchObject([{ value: { rows: [[sales]] } }]);
});
