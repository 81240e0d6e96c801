/** Keeps the logs of a test file's processes, even after their harness has deleted its directory. */
import { fstatSync, mkdtempSync, openSync, readSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';

const shownLines = 30;
const shownColumns = 400;

interface Log {
  readonly name: string;
  /** When the log was deleted or closed, in wall-clock time. Infinity while it is in use. */
  endedMs(): number;
  read(): Buffer;
}

const logs = new Map<unknown, Log>();

/** Includes the output of a process that a test has spawned itself. */
export function keepOutput(name: string, stream: Readable): void {
  const chunks: Buffer[] = [];
  let endedMs = Infinity;
  stream.on('data', chunk => chunks.push(Buffer.from(chunk))).on('close', () => (endedMs = Date.now()));
  logs.set(stream, { name, endedMs: () => endedMs, read: () => Buffer.concat(chunks) });
}

/** The descriptor keeps a deleted file readable. It stays open until the test file's process exits. */
export function keepFile({ name, logFile }: { name: string; logFile: string }): void {
  if (logs.get(logFile)?.endedMs() === Infinity) return;
  const descriptor = openSync(logFile, 'r');
  logs.set(logFile, {
    name,
    endedMs() {
      const { nlink, ctimeMs } = fstatSync(descriptor);
      return nlink > 0 ? Infinity : ctimeMs;
    },
    read() {
      const bytes = Buffer.alloc(fstatSync(descriptor).size);
      return bytes.subarray(0, readSync(descriptor, bytes, { position: 0 }));
    },
  });
}

/** Prints the end of each log that was in use since `sinceMs`, and saves the whole logs. */
export function report(title: string, sinceMs: number): void {
  const used = [...logs.values()].filter(log => log.endedMs() >= sinceMs);
  if (used.length === 0) return;
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-failed-'));
  const tails = used.flatMap((log, index) => {
    const bytes = log.read();
    writeFileSync(join(directory, `${index}-${log.name}.log`), bytes);
    const lines = bytes.toString().trimEnd().split('\n').slice(-shownLines);
    return [`--- ${log.name}`, ...lines.map(line => line.slice(0, shownColumns))];
  });
  console.error([...tails, `The whole logs of "${title}" are in ${directory}`].join('\n'));
}
