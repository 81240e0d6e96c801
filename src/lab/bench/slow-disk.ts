/**
 * Simulates a disk with slow flushes for the processes of a benchmark, and counts their flushes. A preloaded
 * library delays `fsync`, `fdatasync` and positioned writes to `O_DSYNC` files after the real call. The delay
 * blocks the calling thread, and the flushes of different threads overlap without a limit, as on a network
 * disk below its provisioned rate.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ObError } from '../../base/errors.ts';

const source = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static volatile struct { uint32_t delayMicros, flushes; } *state;

__attribute__((constructor)) static void mapState(void) {
  int fd = open(getenv("SLOW_DISK_STATE"), O_RDWR);
  state = mmap(NULL, sizeof *state, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (state == MAP_FAILED) abort();
  close(fd);
}

static void flushed(void) {
  __sync_fetch_and_add(&state->flushes, 1);
  uint32_t micros = state->delayMicros;
  struct timespec left = { micros / 1000000, micros % 1000000 * 1000 };
  while (micros > 0 && nanosleep(&left, &left) != 0 && errno == EINTR) {}
}

#define WRAP(type, name, parameters, arguments, isFlush) \\
  type name parameters { \\
    static type (*real) parameters; \\
    if (real == NULL) real = dlsym(RTLD_NEXT, #name); \\
    type result = real arguments; \\
    if (result >= 0 && (isFlush)) flushed(); \\
    return result; \\
  }
#define WRAP_WRITE(name, Data, Count, Offset) \\
  WRAP(ssize_t, name, (int fd, const Data *data, Count count, Offset at), (fd, data, count, at), fcntl(fd, F_GETFL) & O_DSYNC)

WRAP(int, fsync, (int fd), (fd), 1)
WRAP(int, fdatasync, (int fd), (fd), 1)
WRAP_WRITE(pwrite, void, size_t, off_t)
WRAP_WRITE(pwrite64, void, size_t, off64_t)
WRAP_WRITE(pwritev, struct iovec, int, off_t)
WRAP_WRITE(pwritev64, struct iovec, int, off64_t)
`;

export class SlowDisk {
  /** Shared memory with the delay and the count. The processes must be able to write it. */
  readonly stateFile: string;
  /** The environment of a process that uses this disk. */
  readonly environment: NodeJS.ProcessEnv;

  /** Starts without a delay. Throws OBS_BENCH_PEER_MISSING without a C compiler. */
  constructor(directory: string, name: string) {
    const library = join(directory, `${name}.so`);
    try {
      execFileSync('cc', ['-O2', '-shared', '-fPIC', '-o', library, '-x', 'c', '-', '-ldl'], {
        input: source,
      });
    } catch (error) {
      throw new ObError('OBS_BENCH_PEER_MISSING', { peer: 'a C compiler', packages: 'gcc libc6-dev' }, error);
    }
    chmodSync(library, 0o755);
    this.stateFile = join(directory, `${name}.state`);
    writeFileSync(this.stateFile, new Uint32Array(2), { mode: 0o600 });
    this.environment = { ...process.env, LD_PRELOAD: library, SLOW_DISK_STATE: this.stateFile };
  }

  /** The flushes of all processes so far. */
  get flushes(): number {
    return readFileSync(this.stateFile).readUInt32LE(4);
  }

  /** Applies at once, also to running processes. */
  setDelay(ms: number): void {
    writeFileSync(this.stateFile, Uint32Array.of(ms * 1_000), { flag: 'r+' });
  }
}
