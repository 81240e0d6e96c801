/** Transactions that the disk has no room for. The handler runs on this thread, where the disk can seem small. */
import fs, { mkdtempSync, rmSync, statSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { superviseStatements } from '../../../../src/tenant/isolation/interrupt-check.ts';
import type { WorkerReply, WorkerRequest } from '../../../../src/tenant/worker-messages.ts';
import { TenantRequestHandler } from '../../../../src/tenant/worker/request-handler.ts';
import { SqlConnection } from '../../../../src/tenant/worker/sql-connection.ts';
import { StagedWriter } from '../../../../src/tenant/worker/staged-writer.ts';

const statementOf = (sql: string) => ({ sql, parameters: [], rowsMax: 10, internal: false });
const insert = (rows: number, bytes = 1_000_000): string =>
  `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${rows})
    INSERT INTO item SELECT zeroblob(${bytes}) FROM s`;

function open(freeBytes: number) {
  vi.spyOn(fs, 'statfsSync').mockReturnValue({ bavail: freeBytes, bsize: 1 } as never);
  syncBuiltinESMExports();
  const directory = mkdtempSync(join(tmpdir(), 'obs-handler-'));
  const replies: WorkerReply[] = [];
  const handler = new TenantRequestHandler(1, reply => replies.push(reply));
  const send = (request: object): void => {
    handler.handle({ tenant: 1, id: 0, ...request } as WorkerRequest);
    handler.flush();
  };
  onTestFinished(async () => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
    replies.length = 0;
    send({ kind: 'close' });
    await vi.waitUntil(() => replies.length > 0, { timeout: 20_000 });
    rmSync(directory, { recursive: true });
  });
  /** Returns the code of the error, or `done`. */
  const write = (sql: string, behind?: object): string => {
    replies.length = 0;
    send({ kind: 'writes', ...statementOf(sql), ids: [1], bytes: sql.length, foreignKeys: false });
    if (behind !== undefined) send(behind);
    const isStaging = () => replies.findLast(({ kind }) => kind.startsWith('staging'))?.kind === 'staging';
    while (isStaging()) send({ kind: 'continueStaged' });
    const failure = replies.find(reply => reply.kind === 'failure' && reply.id === 1);
    return failure?.kind === 'failure' ? failure.error.code : 'done';
  };
  const expectOnlyNextWrite = (): void => {
    expect(write(insert(1))).toBe('done');
    expect(statSync(`${databasePath(directory)}-wal`).size).toBeLessThan(2_000_000);
    send({ kind: 'read', statement: statementOf('SELECT count(*) FROM item'), mayLeave: false });
    expect(replies.at(-1)).toMatchObject({ value: { rows: [[1]] } });
  };
  send({ kind: 'recover', directory, tenantName: 'shop', incarnation: 'incarnation', redoTo: 0 });
  send({ kind: 'start', mode: 'leader', pageBytes: 4096, sizeBytesMax: 0, stagedFromBytes: 4_000_000 });
  write('CREATE TABLE item (body)');
  return { write, expectOnlyNextWrite, send, replies };
}

test('a statement that never ends is stopped before it fills the disk, and gives its space back', () => {
  const { write, expectOnlyNextWrite } = open(600_000_000);
  expect(write(insert(1e12))).toBe('OBS_TENANT_NO_ROOM');
  expectOnlyNextWrite();
});

test('a large commit is refused if its temporary file would nearly fill the disk', () => {
  const { write, expectOnlyNextWrite } = open(140_000_000);
  expect(write(insert(10))).toBe('OBS_TENANT_NO_ROOM');
  expectOnlyNextWrite();
});

test('a statement that overwrites data is stopped when the disk runs short', () => {
  const { write } = open(1e12);
  expect(write(insert(10_000, 4_000))).toBe('done');
  vi.mocked(fs.statfsSync).mockReturnValue({ bavail: 100_000_000, bsize: 1 } as never);
  const signals = { isInterrupted: () => false, allowsLong: true };
  superviseStatements({
    signals: new Proxy(signals, { get: (own, name) => own[name] ?? (() => {}) }) as never,
    onLong() {},
  });
  onTestFinished(() => superviseStatements(undefined));
  const takeLarge = vi.spyOn(StagedWriter.prototype, 'takeLarge');
  expect(write('UPDATE item SET body = randomblob(4000)')).toBe('OBS_TENANT_NO_ROOM');
  expect(takeLarge).not.toHaveBeenCalled();
});

test('a large commit whose temporary file cannot be written changes nothing', () => {
  const { write, expectOnlyNextWrite } = open(1e12);
  vi.spyOn(fs, 'writeFileSync').mockImplementationOnce(() => {
    throw new Error('ENOSPC: no space left on device');
  });
  expect(write(insert(10))).toBe('OBS_TENANT_NO_ROOM');
  expectOnlyNextWrite();
});

test('a VACUUM that the disk has no room for is refused before it begins', () => {
  const { write, expectOnlyNextWrite } = open(4e9);
  vi.spyOn(SqlConnection.prototype, 'usedBytes', 'get').mockReturnValue(2e9);
  expect(write('VACUUM')).toBe('OBS_TENANT_NO_ROOM');
  expectOnlyNextWrite();
});

test('a checkpoint that meant to pause a large commit may find the transaction that waited for it', () => {
  const { write, send, replies } = open(1e12);
  expect(write(insert(10), { kind: 'begin', session: 1, access: 'write', foreignKeys: false })).toBe('done');
  send({ kind: 'catchUp', id: 2 });
  expect(replies.at(-1)).toMatchObject({ kind: 'answer', id: 2, value: 0 });
});
