/** Fixed limits of `obstandby doctor`. */

/** One check. A hung disk, mount or server must fail its check, not the command. */
export const checkMs = 10_000;
/** The fsync probe ends after this many writes or this time, whichever comes first. */
export const probeWritesMax = 200;
export const probeMs = 1_000;
/** Fewer durable writes per second than this add more than 5 ms to every commit. */
export const fsyncsPerSecondMin = 200;
/** Log that is further ahead of the wall clock than this shows a wrong clock. */
export const clockAheadSecondsMax = 1;
/** Tenants or files that one finding names. */
export const namesMax = 3;

/** The descriptors that a server needs to work at all, and to hold its default number of connections. */
export const descriptorsNeeded = { least: 256, comfortable: 8_192 } as const;
/** The memory of a server under light load, and what each idle worker process and each idle tenant add. */
export const memoryNeeded = {
  serverBytes: 536_870_912,
  workerBytes: 50_331_648,
  tenantBytes: 167_772,
} as const;
/** An allowance for the threads of a server, and for those of each of its child processes. */
export const tasksNeeded = { server: 64, child: 32 } as const;
