/**
 * One run of a server process: its clock, disk and SQLite workers. Files and SQLite are real. After `kill` no
 * timer fires and no I/O starts or completes, and the data directory stays exactly as SIGKILL would have left
 * it.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, renameSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, relative } from 'node:path';
import { must } from '../../../src/base/assert.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { type Disk, type DiskFile, nodeDisk } from '../../../src/platform/disk.ts';
import { databasePath } from '../../../src/tenant/database-path.ts';
import type { ChannelRequest } from '../../../src/tenant/main/lost-requests.ts';
import type { WorkerChannel, WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { driftingClock } from '../../support/sim/clock.ts';
import type { CostKind } from './costs.ts';
import './open-files.ts';
import type { Scheduler } from './scheduler.ts';

type Methods = Record<string, (...parameters: unknown[]) => Promise<unknown>>;

const durableCalls = /^(writeDurable|sync|truncate|replaceFile|remove|rename|makeDirectory|removeDirectory)$/;

const processes = new WeakMap<Clock, SimProcess>();

/** The process that owns a clock. */
export const processOf = (clock: Clock): SimProcess | undefined => processes.get(clock);

const latest = new Map<string, SimProcess>();

/** The latest process of a server. */
export const processNamed = (host: string): SimProcess => must(latest.get(host), `a process at ${host}`);

/** The data directories on whose disks no file can be created or extended. SQLite's own writes still pass. */
export const fullDisks = new Set<string>();

/** Whether a call of a disk, or of its file at `path`, needs another block. */
function needsRoom(name: string, path: string, [position, second]: readonly unknown[]): boolean {
  if (name === 'replaceFile') return true;
  if (name === 'makeDirectory') return !existsSync(path);
  if (name !== 'write' && name !== 'writeDurable') return false;
  const bytes = [second as Uint8Array | Uint8Array[]].flat().reduce((sum, part) => sum + part.length, 0);
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  return Number(position) + bytes > Math.ceil(size / 4_096) * 4_096;
}

/** Closing a database changes its files, so they are copied first and put back afterwards. */
async function keepingFiles(directory: string, close: () => Promise<void>): Promise<void> {
  const copy = `${directory}.killed`;
  // Node's own copy rounds the modification times, which cold replicas compare.
  execFileSync('cp', ['-a', directory, copy]);
  await close();
  rmSync(directory, { recursive: true });
  renameSync(copy, directory);
}

/** Decides when a process gets to its events. `../recovery/work-costs.ts` has the kinds. */
export interface Processor {
  run(kind: string, task: () => void): void;
  receive(socket: { readonly remoteAddress: string }, bytes: number, task: () => void): void;
  /** Another thread has work to do before the main one can run `task`. */
  finish(kind: string, tenant: string, task: () => void): void;
  afterEvents?(task: () => void): void;
}

export const freeProcessor: Processor = {
  run: (_kind, task) => task(),
  receive: (_socket, _bytes, task) => task(),
  finish: (_kind, _tenant, task) => task(),
};

export class SimProcess {
  readonly host: string;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly pool: WorkerPool;
  readonly processor: Processor;
  isAlive = true;
  /** Called when a tenant other than `sys` sends a request to its worker. */
  onRequest: (() => void) | undefined;
  readonly #scheduler: Scheduler;
  readonly #directory: string;
  readonly #ioMs: () => number;
  readonly #running = new Set<Promise<unknown>>();
  /** What the kernel would close. */
  readonly #handles = new Set<{ close(): unknown }>();
  readonly #onKill = new Set<() => void>();
  /** Each takes the worker from one open database. */
  readonly #losses = new Set<() => ChannelRequest[]>();

  /** `workers` is shared by all processes: starting a thread costs more than most seeds. */
  constructor(
    scheduler: Scheduler,
    workers: WorkerPool,
    directory: string,
    ioMs: () => number,
    processor = freeProcessor,
  ) {
    this.processor = processor;
    this.#ioMs = ioMs;
    this.#scheduler = scheduler;
    this.#directory = directory;
    const clock = driftingClock(scheduler.loop, scheduler.clocks);
    this.clock = {
      ...clock,
      after: (ms, run) => {
        let isCancelled = false;
        const ring = (): unknown => this.isAlive && !isCancelled && run();
        const timer = clock.after(ms, () => processor.run('timer', ring));
        return {
          cancel() {
            isCancelled = true;
            timer.cancel();
          },
        };
      },
      ...(processor.afterEvents && {
        afterEvents: run => processor.afterEvents?.(() => this.isAlive && run()),
      }),
    };
    this.host = basename(directory);
    processes.set(this.clock, this);
    latest.set(this.host, this);
    this.disk = {
      ...this.#guarded(nodeDisk),
      open: (path, options) => this.io(() => this.#open(path, options), 'file open'),
      freeBytes: () => this.io(() => Promise.resolve(fullDisks.has(directory) ? 0 : 2 ** 40)),
    };
    const attach: WorkerPool['attach'] = (...listeners) => this.#attach(workers, ...listeners);
    this.pool = {
      attach,
      longReads: workers.longReads,
      launch: workers.launch,
      endedWork: () => undefined,
    } as WorkerPool;
  }

  count(kind: CostKind, what: string): void {
    if (this.isAlive) this.#scheduler.costs.add(kind, this.host, what);
  }

  /** Starts real work. Never settles once the process is dead. */
  io<T>(start: () => Promise<T>, kind = 'file', tenant = ''): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!this.isAlive) return;
      const work = start();
      const forget = () => this.#running.delete(work);
      this.#running.add(work);
      work.then(forget, forget);
      this.#scheduler.io(work, this.#ioMs()).then(
        value => this.processor.finish(kind, tenant, () => this.isAlive && resolve(value)),
        (error: unknown) => this.processor.finish(kind, tenant, () => this.isAlive && reject(error)),
      );
    });
  }

  /** A call as a client sees it: it fails with `lost` if the process dies before it responds. */
  serve<T>(call: Promise<T>, lost: () => Error): Promise<T> {
    return new Promise((resolve, reject) => {
      const forget = this.onKill(() => reject(lost()));
      call.then(resolve, reject).finally(forget);
    });
  }

  /** Returns a function that removes the listener. */
  onKill(listener: () => void): () => void {
    if (this.isAlive) this.#onKill.add(listener);
    else listener();
    return () => this.#onKill.delete(listener);
  }

  closeAtExit(handle: { close(): unknown }): void {
    this.#handles.add(handle);
  }

  kill(): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    for (const listener of this.#onKill) listener();
    this.#scheduler.block(this.#release());
  }

  /** Ends the worker of all tenants but `sys`. Returns the requests that it had not answered. */
  loseWorker(): ChannelRequest[] {
    return this.isAlive ? [...this.#losses].flatMap(lose => lose()) : [];
  }

  async #release(): Promise<void> {
    await Promise.allSettled(this.#running);
    await keepingFiles(this.#directory, async () => {
      for (const handle of this.#handles) await handle.close();
    });
  }

  async #open(...parameters: Parameters<Disk['open']>): Promise<DiskFile> {
    const file = await nodeDisk.open(...parameters);
    this.#handles.add(file);
    const close = () => {
      this.#handles.delete(file);
      return file.close();
    };
    return {
      ...this.#guarded(file, Object.getPrototypeOf(file)),
      path: file.path,
      close: () => this.io(close, 'file close'),
    };
  }

  /** A copy of `target` whose methods go through `io`. */
  #guarded<T extends object>(target: T, methods: object = target): T {
    const guard = (name: string) => [
      name,
      (...parameters: unknown[]) => {
        const file = String('path' in target ? target.path : parameters[0]);
        if (durableCalls.test(name)) {
          const path = relative(this.#directory, file);
          if (/^tenants\/(?!1\b)/.test(path)) this.count('flush', `${name} ${path}`);
        }
        if (fullDisks.has(this.#directory) && needsRoom(name, file, parameters))
          return this.io(() =>
            Promise.reject(Object.assign(new Error(`ENOSPC: ${file}`), { code: 'ENOSPC' })),
          );
        return this.io(() => must((target as Methods)[name], name).apply(target, parameters), `file ${name}`);
      },
    ];
    return Object.fromEntries(Object.getOwnPropertyNames(methods).map(guard));
  }

  /** Messages from the worker wait in an inbox, and are delivered in their order when a response is due. */
  #attach(
    workers: WorkerPool,
    ...[onCaptured, onDamage, , onEvent, onLost]: Parameters<WorkerPool['attach']>
  ): WorkerChannel {
    const inbox: (() => void)[] = [];
    const commits = new WeakSet<() => void>();
    const unanswered = new Set<ChannelRequest>();
    let [tenant, directory, isLost] = ['', '', false];
    let endRewindIo: ((last: () => void) => void) | undefined;
    const channel = workers.attach(
      captured => {
        const deliver = () => {
          if (tenant === 'sys') this.count('sysCommit', tenant);
          onCaptured(captured);
        };
        commits.add(deliver);
        inbox.push(deliver);
      },
      error => inbox.push(() => onDamage?.(error)),
      undefined,
      event => {
        const deliver = () => onEvent?.(event);
        inbox.push(deliver);
        // A staged commit needs time to pass. Its answer is delivered with that of one of its steps.
        if (event === 'staging') endRewindIo?.(deliver);
      },
    );
    const handle = { close: () => channel.ask('close', {}).finally(() => channel.release()) };
    this.#handles.add(handle);
    const lose = (): ChannelRequest[] => {
      this.#losses.delete(lose);
      isLost = true;
      // A commit and its answers are one message, so the rest of it arrives if a part has.
      for (const deliver of inbox.splice(0)) {
        if (commits.has(deliver)) break;
        deliver();
      }
      const ended = Promise.allSettled(this.#running).then(async () => {
        this.#handles.delete(handle);
        await keepingFiles(dirname(databasePath(directory)), async () => void (await handle.close()));
      });
      this.#scheduler.block(ended);
      void this.io(() => ended).then(() => onLost?.([...unanswered]));
      return [...unanswered];
    };
    const send: WorkerChannel['send'] = (kind, request, settler) => {
      const sent: ChannelRequest = { kind, request, settler };
      unanswered.add(sent);
      if (isLost) return;
      if (kind === 'recover' || kind === 'reopen') {
        ({ tenantName: tenant, directory } = request.database ?? request);
        if (tenant !== 'sys') {
          this.count('open', tenant);
          this.#losses.add(lose);
        }
      }
      if (tenant !== 'sys') this.onRequest?.();
      if (kind === 'close') this.#losses.delete(lose);
      if (kind === 'makeDurable' && tenant !== 'sys') this.count('flush', `checkpoint ${tenant}`);
      const response = () =>
        new Promise<() => void>(resolve => {
          if (kind === 'writePast') endRewindIo = resolve;
          channel.send(kind, request, {
            settle(settled) {
              const deliver = () => {
                unanswered.delete(sent);
                settler.settle(settled);
              };
              inbox.push(deliver);
              resolve(deliver);
            },
          });
        });
      void this.io(response, `sqlite ${kind}`, tenant).then(last => {
        if (!isLost) for (const deliver of inbox.splice(0, inbox.indexOf(last) + 1)) deliver();
      });
    };
    return {
      send,
      ask: (kind, request) =>
        new Promise((resolve, reject) => {
          send(kind, request, {
            settle: settled => (settled.kind === 'answer' ? resolve(settled.value) : reject(settled.error)),
          });
        }),
      release: () => {
        if (this.isAlive && this.#handles.delete(handle)) channel.release();
      },
    };
  }
}
