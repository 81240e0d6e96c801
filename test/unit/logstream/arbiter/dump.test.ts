/**
 * The journal of an arbiter as `obstandby dump` prints it: whole, cut off in its last write, and damaged in
 * the middle.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ArbiterJournal } from '../../../../src/logstream/arbiter/arbiter-journal.ts';
import { nodeDisk } from '../../../../src/platform/disk.ts';
import { type DumpRecord, dumpFile } from '../../../../src/server/dump.ts';

let directory = '';
let path = '';
let journal: Buffer;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'obstandby-arbiter-'));
  path = join(directory, 'promises.journal');
  const written = await ArbiterJournal.open({
    disk: nodeDisk,
    path,
    waits: null,
    onFatal: error => {
      throw error;
    },
  });
  for (const value of ['first', 'second', null])
    await new Promise<void>(resolve => written.put('node', value, resolve));
  await written.close();
  journal = readFileSync(path);
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

const dumped = async (bytes: Buffer): Promise<DumpRecord[]> => {
  writeFileSync(path, bytes);
  const records: DumpRecord[] = [];
  for await (const record of dumpFile(path, { bodies: false })) records.push(record);
  return records;
};
const batch = (sequence: number, node: string | null, wholeCopies = 2) => ({
  record: 'batch',
  sequence,
  wholeCopies,
  changes: { node },
});

test('each batch is printed once, with what it promises', async () => {
  const records = await dumped(journal);
  expect(records.map(({ value }) => value)).toEqual([batch(1, 'first'), batch(2, 'second'), batch(3, null)]);
  expect(records.map(({ text }) => text)).toEqual([
    'batch 1\n  node: first',
    'batch 2\n  node: second',
    'batch 3\n  node: forgotten',
  ]);
});

test('a batch of which one copy is whole says so, and one that was cut off is no damage', async () => {
  const first = journal.indexOf('first');
  const one = Buffer.from(journal);
  one.write('FIRST', first);
  expect((await dumped(one))[0]?.value).toEqual(batch(1, 'first', 1));
  const lastBytes = 10;
  const third = journal.indexOf('null');
  const records = await dumped(journal.subarray(0, third - lastBytes));
  expect(records.at(-1)).toMatchObject({ value: { record: 'unfinished' }, sound: true });
  expect(records).toHaveLength(3);
});

test('a batch that is lost in the middle is damage', async () => {
  const hurt = Buffer.from(journal);
  for (let at = hurt.indexOf('second'); at >= 0; at = hurt.indexOf('second')) hurt.write('SECOND', at);
  const records = await dumped(hurt);
  expect(records.map(({ sound }) => sound)).toEqual([true, false, true]);
  expect(records[1]?.text).toContain('batch 2 is missing before batch 3');
});
