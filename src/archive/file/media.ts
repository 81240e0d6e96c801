/**
 * Access to archive file systems through child processes, one per mount. A call to a dead NFS mount never
 * returns and blocks its thread, which in the server would be one of the few that also write the log. A child
 * process can be killed.
 *
 * A mount counts as unresponsive when a call times out and no other call has completed since it started. Its
 * process is then killed and pending calls fail. One call at a time probes the mount until one completes; all
 * others fail immediately. Callers therefore never block on a dead mount, the resources held for it are
 * bounded, and work resumes when it comes back.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { messageOf, ObError, reviveError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { moduleBeside } from '../../platform/thread.ts';
import { mediaBytesMax, mediaCallsMax, mediaIdleMs, mediaProcessesMax } from '../limits.ts';
import {
  type DirectoryCall,
  FrameReader,
  type MediaAnswer,
  type MediaRequest,
  writeFrame,
} from './media-frames.ts';
import { mountPointOf } from './mount-point.ts';

export interface MediaCall {
  /** An absolute path. */
  readonly directory: string;
  readonly mode?: number | undefined;
  readonly archiveId?: string | undefined;
  readonly call: DirectoryCall;
  /** The arguments other than the bytes. */
  readonly parameters: readonly unknown[];
  readonly bytes: Uint8Array | undefined;
  /** The store and the operation, for messages. */
  readonly dest: string;
  readonly what: string;
  readonly withinMs: number;
  readonly clock: Clock;
}

interface Pending {
  readonly asked: MediaCall;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: ObError) => void;
  readonly timer: Timer;
}

export class Media {
  static readonly #known = new Map<string, Media>();

  static of(directory: string): Media {
    const mountPoint = mountPointOf(directory);
    const place = this.#known.has(mountPoint) || this.#known.size < mediaProcessesMax ? mountPoint : '';
    const media = this.#known.get(place) ?? new Media();
    this.#known.set(place, media);
    return media;
  }

  #process: ChildProcess | null = null;
  #isReady = false;
  /** No call has completed since an unresponsive process was killed. */
  #isSilent = false;
  #nextId = 1;
  /** Counts responses, so that a call can tell whether one arrived since it began. */
  #answers = 0;
  readonly #waiting = new Map<number, Pending>();
  /** Bytes of each call that the process has, given up or not: each may hold one of its threads. */
  readonly #sent = new Map<number, number>();
  readonly #pending = new Map<number, Pending>();
  readonly #watches = new Map<number, { readonly path: string; readonly listener: () => void }>();
  #idle: Timer | null = null;

  /** Throws what the directory's call does, and OBS_ARCHIVE_UNAVAILABLE where there is no answer in time. */
  call(asked: MediaCall): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.#isSilent && (this.#process?.killed === true || this.#pending.size > 0)) {
        reject(silence(asked));
        return;
      }
      const id = this.#nextId++;
      const answersBefore = this.#answers;
      const timer = asked.clock.after(asked.withinMs, () => {
        const why = `${asked.what} took longer than ${asked.withinMs} ms`;
        this.#settle(id)?.reject(new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: asked.dest, why }));
        if (this.#isReady && this.#answers === answersBefore) this.#endSilent();
      });
      const pending = { asked, resolve, reject, timer };
      this.#pending.set(id, pending);
      this.#waiting.set(id, pending);
      this.#sendWaiting();
    });
  }

  /** Calls `listener` after changes; a hint. Returns what ends it. */
  watch(path: string, listener: () => void): () => void {
    const id = this.#nextId++;
    this.#watches.set(id, { path, listener });
    // Else the process is told when a call starts it.
    this.#tell({ kind: 'watch', id, path });
    return () => {
      if (this.#watches.delete(id)) this.#tell({ kind: 'unwatch', id });
    };
  }

  #tell(request: MediaRequest, body?: Uint8Array): void {
    const pipe = this.#process?.stdin;
    if (pipe?.writable === true) writeFrame(pipe, request, body);
  }

  #sendWaiting(): void {
    for (const [id, { asked }] of this.#waiting) {
      const bytes = asked.bytes?.length ?? 0;
      const held = [...this.#sent.values()].reduce((sum, each) => sum + each, 0);
      if (this.#sent.size >= mediaCallsMax || (this.#sent.size > 0 && held + bytes > mediaBytesMax)) return;
      try {
        this.#process ??= this.#start();
      } catch (error) {
        // No room for another process at this moment.
        const why = messageOf(error);
        this.#refuseAll(({ dest }) => new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why }, error));
        return;
      }
      this.#process.ref();
      this.#waiting.delete(id);
      this.#sent.set(id, bytes);
      const { directory, mode, archiveId, call, parameters } = asked;
      this.#tell({ kind: 'call', id, directory, mode, archiveId, call, parameters }, asked.bytes);
    }
  }

  #start(): ChildProcess {
    this.#isReady = false;
    const module = fileURLToPath(moduleBeside('./media-process', import.meta.url));
    const started: ChildProcess = spawn(process.execPath, [module], {
      // A working directory on the mount would prevent unmounting.
      cwd: '/',
      env: { ...process.env, UV_THREADPOOL_SIZE: String(mediaCallsMax) },
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    started.on('error', error => this.#ended(started, error.message));
    started.on('exit', (code, signal) => this.#ended(started, `its I/O process exited (${signal ?? code})`));
    const { stdin, stdout } = started;
    if (!(stdin instanceof Socket && stdout instanceof Socket)) throw new Error('out of file descriptors');
    // The exit event reports these failures.
    stdin.on('error', () => {}).unref();
    stdout.on('error', () => {}).unref();
    const answers = new FrameReader<MediaAnswer>((answer, body) => this.#take(answer, body));
    stdout.on('data', (chunk: Buffer) => answers.push(chunk));
    for (const [id, { path }] of this.#watches) writeFrame(stdin, { kind: 'watch', id, path });
    return started;
  }

  #take(answer: MediaAnswer, body: Uint8Array | undefined): void {
    if (answer.kind === 'changed') {
      this.#watches.get(answer.id)?.listener();
      return;
    }
    this.#answers += 1;
    // A call that timed out during a slow start says nothing about the mount.
    this.#isReady = true;
    if (answer.kind === 'ready') return;
    const { kind, id } = answer;
    this.#isSilent = false;
    this.#sent.delete(id);
    // A late response to a call that timed out only frees its slot.
    const pending = this.#settle(id);
    if (kind === 'done') pending?.resolve(body ?? answer.value);
    else pending?.reject(reviveError(answer.error));
    this.#sendWaiting();
  }

  /** Removes a pending call, which the caller must then resolve or reject. */
  #settle(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    if (pending === undefined) return undefined;
    pending.timer.cancel();
    this.#pending.delete(id);
    this.#waiting.delete(id);
    if (this.#pending.size === 0) {
      this.#process?.unref();
      this.#idle?.cancel();
      this.#idle = pending.asked.clock.after(mediaIdleMs, () => this.#endIdle());
    }
    return pending;
  }

  #refuseAll(errorOf: (asked: MediaCall) => ObError): void {
    for (const id of this.#pending.keys()) {
      const pending = this.#settle(id);
      pending?.reject(errorOf(pending.asked));
    }
  }

  /** No new process starts until this one has exited, so a dead mount costs only one process. */
  #endSilent(): void {
    this.#isSilent = true;
    this.#process?.kill('SIGKILL');
    this.#refuseAll(silence);
  }

  #endIdle(): void {
    if (this.#pending.size > 0 || this.#watches.size > 0 || this.#process?.killed !== false) return;
    this.#process.stdin?.end();
    this.#process = null;
    this.#sent.clear();
  }

  #ended(process: ChildProcess, why: string): void {
    if (this.#process !== process) return;
    this.#process = null;
    this.#sent.clear();
    this.#refuseAll(({ dest }) => new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why }));
  }
}

const silence = ({ dest }: MediaCall): ObError =>
  new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why: 'its file system is not responding' });
