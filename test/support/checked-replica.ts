/**
 * A tenant's core on this thread with its log in memory, driven step by step as the engine does, so that a
 * test can stop it anywhere.
 */
import fs from 'node:fs';
import { join } from 'node:path';
import { must } from '../../src/base/assert.ts';
import { isObError } from '../../src/base/errors.ts';
import { groupBytesMax } from '../../src/base/limits.ts';
import type { LogChunk, LogPosition } from '../../src/base/log-access.ts';
import { lsn, proposalId, scn } from '../../src/base/scalars.ts';
import { EntryBody, GroupBuilder } from '../../src/codec/group-builder.ts';
import { checksumsPath, databasePath } from '../../src/tenant/database-path.ts';
import { TenantCore } from '../../src/tenant/worker/tenant-core.ts';

export class CheckedReplica {
  readonly log: LogChunk[];
  readonly file: string;
  readonly checksums: string;
  readonly record: string;
  core!: TenantCore;
  /** The LSN up to which the file may contain changes, as reported to the log. */
  copiedLsn = lsn(0);
  readonly #directory: string;
  readonly #pageBytes: number;
  #applied = 0;

  constructor(directory: string, log: LogChunk[] = [], pageBytes = 4096) {
    this.#directory = directory;
    this.#pageBytes = pageBytes;
    this.log = log;
    this.file = databasePath(directory);
    this.checksums = checksumsPath(directory);
    this.record = join(directory, 'db', 'checkpoint');
  }

  /** Recovers to `copiedLsn` and follows from there. */
  async open(): Promise<void> {
    const core = TenantCore.recover(this.#directory, 'shop', 'incarnation', this.copiedLsn);
    this.core = core;
    const { checkpoint, mayBeAhead } = core.recoveryStart;
    const unapplied = this.log.filter(({ start }) => start.lsn >= (checkpoint?.lsn ?? 0));
    if (mayBeAhead) for (const chunk of [...unapplied, null]) await core.lookAhead(chunk);
    for (const chunk of unapplied) if (chunk.start.lsn < this.copiedLsn) core.redo(chunk);
    this.#applied = core.start('follower', this.#pageBytes).position.lsn;
  }

  follow(): void {
    const chunks = this.log.filter(({ start }) => start.lsn >= this.#applied);
    const start = chunks[0]?.start;
    if (start === undefined) return;
    const bytes = new Uint8Array(Buffer.concat(chunks.map(chunk => chunk.bytes)));
    this.#applied = this.core.apply({ start, end: this.#end, bytes }).position.lsn;
  }

  async lead(): Promise<void> {
    await this.open();
    this.follow();
    this.core.promote();
  }

  /** Commits locally, without capture. */
  run(sql: string): void {
    const { runner } = this.core;
    const statement = { sql, parameters: [], rowsMax: 0, internal: true };
    const [outcome] = runner.write([{ statement, kind: runner.guard(sql, true) }], true).outcomes;
    if (outcome?.kind === 'failed') throw outcome.error;
  }

  /** Commits, captures and logs. */
  write(sql: string): void {
    this.run(sql);
    const captured = this.core.capture(1);
    if (captured === undefined) return;
    const body = new EntryBody(captured.commit.parts);
    for (let first = true; first || body.left > 0; first = false) {
      const start = this.#end;
      const builder = new GroupBuilder(start, groupBytesMax, body.left + 64);
      const bytes = Math.min(builder.room, body.left);
      builder.add({ kind: 'redo', first, last: bytes === body.left, scn: scn(start.scn + 1) }, body, bytes);
      const group = builder.close({ proposalId: proposalId(1), committedEnd: lsn(0) });
      this.log.push({ start, end: group.end, bytes: group.bytes });
    }
  }

  rows(sql: string): unknown {
    const result = this.core.read({ sql, parameters: [], rowsMax: 100_000, internal: true }, false);
    return result.kind === 'rows' ? result.rows : result;
  }

  /** The first `steps` of a checkpoint: checksums, telling the log, the copy, the flush with its record. */
  async checkpoint(steps = 4): Promise<void> {
    if (steps < 1) return;
    const end = this.core.mode === 'leader' ? { position: this.#end, committedLsn: this.#end.lsn } : null;
    const to = await this.core.prepareCopy(end, true);
    if (steps < 2) return;
    this.copiedLsn = to;
    if (steps < 3) return;
    if (this.core.copy(end, 0).kind === 'complete' && steps > 3) await this.core.makeDurable();
  }

  /** The number of the first damaged page, or null. */
  async damagedPage(): Promise<number | null> {
    return damagedPageOf(async () => {
      for (let first = 1; ;) {
        const { pages, isLast } = await this.core.verifyPages(first);
        if (isLast) return;
        first += pages;
      }
    });
  }

  get #end(): LogPosition {
    return this.log.at(-1)?.end ?? { lsn: lsn(0), scn: scn(0), checksum: 0 };
  }
}

/** The page for which `work` throws OBS_TENANT_PAGE_DAMAGED, or null if it succeeds. */
export async function damagedPageOf(work: () => unknown): Promise<number | null> {
  try {
    await work();
    return null;
  } catch (error) {
    if (!isObError(error, 'OBS_TENANT_PAGE_DAMAGED')) throw error;
    return Number(must(error.details['page'], 'the damaged page'));
  }
}

/** Flips one bit in every occurrence of `text`, in place. Returns the offset of the first. */
export function flipIn(path: string, text: string): number {
  const bytes = fs.readFileSync(path);
  const first = bytes.indexOf(text);
  if (first < 0) throw new Error(`${path} does not contain ${text}`);
  const fd = fs.openSync(path, 'r+');
  for (let at = first; at >= 0; at = bytes.indexOf(text, at + 1))
    fs.writeSync(fd, Uint8Array.of(text.charCodeAt(0) ^ 1), 0, 1, at);
  fs.closeSync(fd);
  return first;
}
