/**
 * Seeded crashes at every step of a checkpoint, with the sectors written since the last flush in any of their
 * states. No crash may look like damage, and no bit flipped after a crash may go unnoticed.
 * OBS_CHECKSUM_SEEDS sets the number of seeds.
 */
import fs from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { CheckedReplica, damagedPageOf } from '../../../support/checked-replica.ts';
import { seeded } from '../../../support/page-fuzz.ts';
import { scratchDirectory } from '../../../support/page-replicas.ts';

const seeds = Array.from({ length: Number(process.env['OBS_CHECKSUM_SEEDS'] ?? 8) }, (_, seed) => seed);

type Below = (bound: number) => number;

function statement(below: Below, pageBytes: number): string {
  const value = `printf('%.*c', ${1 + below(3 * pageBytes)}, '${below(10)}')`;
  const choices = [
    `INSERT INTO t (v) VALUES (${value}), (${value})`,
    `INSERT INTO t (v) VALUES ('${below(1000)}')`,
    `UPDATE t SET n = n + 1 WHERE id % 3 = ${below(3)}`,
    `UPDATE t SET v = ${value} WHERE id % 7 = ${below(7)}`,
    `DELETE FROM t WHERE id % 3 = ${below(3)}`,
  ];
  return below(12) === 0 ? 'VACUUM' : must(choices[below(choices.length)], 'a statement');
}

/** Each sector, and the length, from any version of the file since its last flush. */
function tear(versions: readonly Buffer[], below: Below): Buffer {
  const any = () => must(versions[below(versions.length)], 'a version');
  const torn = Buffer.alloc(any().length);
  for (let at = 0; at < torn.length; at += 512) {
    const version = any();
    if (at < version.length) version.copy(torn, at, at, at + 512);
  }
  return torn;
}

/**
 * Opens a copy of the crashed replica with one bit flipped: redo overwrites the bit, or the check finds it.
 */
async function expectFlipNoticed(crashed: Map<string, Buffer>, replica: CheckedReplica, below: Below) {
  const recovered = fs.readFileSync(replica.file);
  await replica.core.close();
  const flipped = Buffer.from(must(crashed.get(replica.file), 'the database'));
  const at = below(flipped.length);
  flipped[at] = must(flipped[at], 'a byte') ^ (1 << below(8));
  for (const [path, bytes] of crashed) fs.writeFileSync(path, path === replica.file ? flipped : bytes);
  const isNoticed = ((await damagedPageOf(() => replica.open())) ?? (await replica.damagedPage())) !== null;
  expect(isNoticed).toBe(!fs.readFileSync(replica.file).subarray(0, recovered.length).equals(recovered));
  await replica.core.close();
  for (const [path, bytes] of crashed) fs.writeFileSync(path, bytes);
  await replica.open();
}

async function crash(replica: CheckedReplica, catchUp: () => void, below: Below): Promise<void> {
  let versions = [fs.readFileSync(replica.file)];
  for (let copies = below(3); copies >= 0; copies--) {
    catchUp();
    const steps = copies > 0 ? 3 + below(2) : below(5);
    const checksumBytes = fs.statSync(replica.checksums).size;
    await replica.checkpoint(steps);
    versions = [...(steps === 4 ? [] : versions), fs.readFileSync(replica.file)];
    // The record was being appended.
    const appended = fs.statSync(replica.checksums).size - checksumBytes;
    if (steps === 1 && appended > 0) fs.truncateSync(replica.checksums, checksumBytes + below(appended + 1));
  }
  await replica.core.close();
  fs.writeFileSync(replica.file, tear(versions, below));
  const crashed = new Map([replica.file, replica.checksums].map(path => [path, fs.readFileSync(path)]));
  await replica.open();
  expect(replica.core.recoveryStart.hasChecksums).toBe(true);
  expect(await replica.damagedPage()).toBeNull();
  await expectFlipNoticed(crashed, replica, below);
  replica.follow();
}

test.each(seeds)('seed %i: a crash is never damage, and damage is never missed', async seed => {
  const below: Below = seeded(seed + 1);
  const pageBytes = 512 << (seed % 8);
  const scratch = scratchDirectory('checksum-fuzz');
  const leader = new CheckedReplica(join(scratch.path, 'leader'), [], pageBytes);
  const follower = new CheckedReplica(join(scratch.path, 'follower'), leader.log, pageBytes);
  const work = (): void => {
    for (let count = below(6); count >= 0; count--) {
      if (below(8) === 0) leader.core.rest();
      if (below(6) > 0) {
        leader.write(statement(below, pageBytes));
        continue;
      }
      const kept = leader.core.visibleSequence;
      leader.run(statement(below, pageBytes));
      leader.core.capture(1);
      leader.core.undo(kept);
    }
  };
  await leader.lead();
  await follower.open();
  try {
    if (below(2) === 0) leader.write('PRAGMA auto_vacuum = FULL');
    leader.write('CREATE TABLE t (id INTEGER PRIMARY KEY, n INT DEFAULT 0, v TEXT)');
    follower.follow();
    for (const replica of [leader, follower]) await replica.checkpoint();
    for (let round = 0; round < 4; round++) {
      await crash(leader, work, below);
      leader.core.promote();
      const workAndFollow = (): void => {
        work();
        follower.follow();
      };
      await crash(follower, workAndFollow, below);
    }
    for (const replica of [leader, follower]) {
      await replica.checkpoint();
      expect(await replica.damagedPage()).toBeNull();
      expect(replica.rows('PRAGMA integrity_check')).toEqual([['ok']]);
    }
    expect(fs.readFileSync(follower.file).equals(fs.readFileSync(leader.file))).toBe(true);
  } finally {
    await leader.core.close();
    await follower.core.close();
    scratch.remove();
  }
});
