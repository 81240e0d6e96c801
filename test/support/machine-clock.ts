/** A machine whose system clock a test can step, and that it can suspend and reboot. */
import { type WallMicros, wallMicros } from '../../src/base/scalars.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { openServerClock } from '../../src/server/process/server-clock.ts';
import { ManualClock } from './manual-clock.ts';

export class MachineClock extends ManualClock {
  errorMs = 0;
  suspendedMs = 0;
  bootId = 'first';
  file: Uint8Array | undefined;
  readonly logged: string[] = [];

  get trueWall(): number {
    return super.wall() + this.suspendedMs * 1_000;
  }

  override wall(): WallMicros {
    return wallMicros(this.trueWall + this.errorMs * 1_000);
  }

  /** Lets the server check its clock, and then lets the rest of the time pass. */
  async pass(ms: number): Promise<void> {
    for (const part of [1_000, ms - 1_000]) {
      this.stall(part);
      await new Promise(resolve => setImmediate(resolve));
    }
  }

  startServer(): ReturnType<typeof openServerClock> {
    return openServerClock({
      system: this,
      boot: { id: () => this.bootId, runningMs: () => this.now(), suspendedMs: () => this.suspendedMs },
      disk: { readFile: async () => this.file, replaceFile: async (_, bytes) => void (this.file = bytes) },
      path: 'clock.json',
      logger: { ...silentLogger, error: (_, message) => void this.logged.push(message) },
    });
  }
}
