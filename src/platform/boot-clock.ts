/** The port for the clocks that count from the machine's boot. Nothing steps them. */
import { readFileSync } from 'node:fs';
import { uptime } from 'node:os';

export interface BootClock {
  /** Processes with the same id share these clocks. It is null where the system does not tell. */
  id(): string | null;
  runningMs(): number;
  /** The time in which the machine was suspended. It is coarse, and slower to read. */
  suspendedMs(): number;
}

const originMs = Number(process.hrtime.bigint()) / 1e6 - performance.now();
const runningMs = (): number => originMs + performance.now();

export const nodeBootClock: BootClock = {
  id() {
    try {
      return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
    } catch {
      return null;
    }
  },
  runningMs,
  // A pause between the two readings makes the result too small, so the larger of two results counts.
  suspendedMs: () => Math.max(uptime() * 1_000 - runningMs(), uptime() * 1_000 - runningMs()),
};
