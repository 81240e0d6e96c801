/**
 * The clock of a server, and the driver of `base/steady-time.ts`. It logs each step of the system clock, and
 * saves its state, so that a server that restarts during a step does not follow it either.
 */
import { z } from 'zod';
import { ObError } from '../../base/errors.ts';
import { clockSaveMs, clockStepMsMin } from '../../base/limits.ts';
import { type WallMicros, wallMicros } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { SteadyTime, stateAtBoot } from '../../base/steady-time.ts';
import { parseJson } from '../../codec/json-bytes.ts';
import type { BootClock } from '../../platform/boot-clock.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Disk } from '../../platform/disk.ts';
import type { Logger } from '../../platform/logger.ts';
import { Periodic } from '../../platform/periodic.ts';
import { housekeepingMs, onTick } from '../../platform/tick.ts';

const offset = z.object({ ms: z.number(), since: z.number() });
const savedSchema = z.object({
  bootId: z.string().nullable(),
  runningMs: z.number(),
  suspendedMs: z.number(),
  earliestMs: z.number(),
  state: z.object({
    accepted: offset,
    held: offset.nullable(),
    former: offset.nullable(),
    corrections: z.array(z.object({ from: z.int().min(0), to: z.int().min(0) })),
  }),
});

export interface ServerClockOptions {
  readonly system: Clock;
  readonly boot: BootClock;
  readonly disk: Pick<Disk, 'readFile' | 'replaceFile'>;
  /** If this file is missing or damaged, the server starts from the system clock. */
  readonly path: string;
  readonly logger: Logger;
}

export async function openServerClock(
  options: ServerClockOptions,
): Promise<Clock & { close(): Promise<void> }> {
  const { system, boot, disk, path, logger } = options;
  const bytes = await disk.readFile(path).catch(() => undefined);
  const saved = bytes && savedSchema.safeParse(parseJson(bytes)).data;
  const bootId = boot.id();
  const isSameBoot =
    bootId !== null &&
    saved?.bootId === bootId &&
    saved.runningMs <= boot.runningMs() &&
    // Some containers count their uptime from their own start.
    saved.suspendedMs - boot.suspendedMs() < clockStepMsMin;
  let suspendedMs = isSameBoot ? saved.suspendedMs : boot.suspendedMs();
  const bootMs = (): number => boot.runningMs() + suspendedMs;
  const time = new SteadyTime(
    isSameBoot
      ? saved.state
      : {
          ...stateAtBoot(system.wall() / 1_000, bootMs(), saved && saved.earliestMs + clockSaveMs),
          corrections: saved?.state.corrections ?? [],
        },
  );

  const wall = (): WallMicros => {
    const [systemMs, at] = [system.wall() / 1_000, bootMs()];
    if (time.expects(systemMs, at)) return wallMicros(time.read(systemMs, at) * 1_000);
    const found = boot.suspendedMs();
    if (found - suspendedMs >= clockStepMsMin / 2) suspendedMs = found;
    return wallMicros(time.read(system.wall() / 1_000, bootMs()) * 1_000);
  };
  const current = (): SteadyTime => {
    wall();
    return time;
  };

  const writes = new SerialQueue();
  let savedAt = 0;
  const save = (): Promise<void> =>
    writes.run(async () => {
      const { state, earliestMs } = current();
      savedAt = system.now();
      const text = JSON.stringify({ bootId, runningMs: boot.runningMs(), suspendedMs, earliestMs, state });
      await disk
        .replaceFile(path, Buffer.from(text))
        .catch((error: unknown) => logger.warn({ path, error: String(error) }, 'failed to save the time'));
    });

  let logged = time.state;
  const check = async (): Promise<void> => {
    const { state } = current();
    const jumpMs = (state.held ?? state.accepted).ms - (logged.held ?? logged.accepted).ms;
    const hasJumped = Math.abs(jumpMs) >= clockStepMsMin;
    const isAccepted = state.accepted.since !== logged.accepted.since;
    logged = state;
    if (hasJumped) {
      const { code, hint, message } = new ObError('OBS_SERVER_CLOCK_JUMPED', {
        seconds: Math.round(Math.abs(jumpMs) / 1_000),
        direction: jumpMs > 0 ? 'forward' : 'back',
      });
      logger.error({ code, hint }, message);
    }
    if (isAccepted) logger.warn({}, 'the server accepted the step of the system clock');
    if (hasJumped || isAccepted || system.now() - savedAt >= clockSaveMs) await save();
  };
  await save();
  const checks = new Periodic(onTick(system), housekeepingMs, check).start();

  return {
    now: () => system.now(),
    wall,
    after: (delayMs, callback) => system.after(delayMs, callback),
    ...(system.afterEvents && { afterEvents: system.afterEvents }),
    steady: {
      system,
      time: current,
      confirm() {
        current().confirm();
        return save();
      },
    },
    close() {
      checks.stop();
      return save();
    },
  };
}
