/** Child processes. Like a worker thread, each runs a module beside the caller's and ends with its parent. */
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { abortable } from '../base/abortable.ts';
import { type Clock, within } from './clock.ts';
import type { Runner, RunnerEvents } from './job-pool.ts';
import type { WorkCounter } from './memory-cap.ts';
import { standardError } from './standard-error.ts';
import { moduleBeside, startOnlyThread } from './thread.ts';

/** Children run users' queries, so they get no other variables, which may hold secrets. */
const variablesPassedOn = [
  'LD_LIBRARY_PATH',
  'NODE_COMPILE_CACHE',
  'SQLITE_TMPDIR',
  'TMPDIR',
  'TZ',
  'UV_THREADPOOL_SIZE',
];

const passedVariables = (): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => variablesPassedOn.includes(name)));

/**
 * `module`: './worker-process', without its extension; `beside`: the caller's `import.meta.url`. The module
 * must exit on 'disconnect', because its parent may be killed. Messages are structured clones.
 */
export function startProcess(module: string, beside: string, more: NodeJS.ProcessEnv = {}): ChildProcess {
  const child = fork(fileURLToPath(moduleBeside(module, beside)), [], {
    env: { ...passedVariables(), ...more },
    serialization: 'advanced',
    execArgv: [],
    // A child that inherited standard error would make it blocking for both processes.
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  child.stderr?.on('data', (text: Uint8Array) => standardError.write(text));
  child.unref();
  child.channel?.unref();
  if (child.stderr instanceof Socket) child.stderr.unref();
  return child;
}

/**
 * Starts a child that has no message channel, but further descriptors from 3 on. The module must exit when
 * its standard input ends. Throws the system's error if the process cannot be started.
 */
export function spawnProcess(
  module: string,
  beside: string,
  parameters: readonly string[],
  descriptors: readonly ('pipe' | number)[],
): ChildProcess {
  const child = spawn(process.execPath, [fileURLToPath(moduleBeside(module, beside)), ...parameters], {
    env: passedVariables(),
    stdio: ['pipe', 'pipe', 'pipe', ...descriptors],
  });
  // A failed start is reported below, and a signal can only fail to reach a process that has ended.
  child.on('error', () => {});
  if (child.pid === undefined) throw new Error('the system has no process or file descriptor to spare');
  child.stderr?.on('data', (text: Uint8Array) => standardError.write(text));
  return child;
}

/** Supervises a child that replies with messages. */
export function processRunner<Reply>(
  child: ChildProcess,
  { onReply, onExit }: RunnerEvents<Reply>,
): Runner<object> {
  const kill = (): void => {
    // Otherwise a server that is stopping could run out of work before the exit is reported.
    child.ref();
    if (child.pid !== undefined) child.kill('SIGKILL');
  };
  child.on('message', reply => onReply(reply as Reply));
  child.on('exit', (code, signal) =>
    onExit(`its process exited with ${signal ?? code}`, signal ?? undefined),
  );
  // A process that could not be started reports no exit.
  child.on('error', error => (child.pid === undefined ? onExit(error.message) : kill()));
  // One that started without file descriptors has no channel.
  return { send: order => (child.connected ? void child.send(order) : kill()), kill };
}

type JobEnd<Reply> =
  | { readonly kind: 'reply'; readonly reply: Reply }
  | { readonly kind: 'exit'; readonly why: string; readonly signal: string | undefined }
  | { readonly kind: 'late' };

/** Gives a new child one order. The child has exited when this returns, or throws the reason of `abort`. */
export async function runSingleJob<Reply>(
  child: ChildProcess,
  order: object,
  clock: Clock,
  msMax: number,
  abort: AbortSignal = new AbortController().signal,
): Promise<JobEnd<Reply>> {
  const ended = Promise.withResolvers<JobEnd<Reply>>();
  const exited = Promise.withResolvers<void>();
  const runner = processRunner<Reply>(child, {
    onReply: reply => ended.resolve({ kind: 'reply', reply }),
    onExit(why, signal) {
      ended.resolve({ kind: 'exit', why, signal });
      exited.resolve();
    },
  });
  try {
    child.ref();
    runner.send(order);
    return (await within(clock, msMax, abortable(ended.promise, abort))) ?? { kind: 'late' };
  } finally {
    runner.kill();
    await exited.promise;
  }
}

/**
 * The body of a child whose work cannot be interrupted, such as a SQLite statement. A thread does the work,
 * so that the child can exit at once when its parent is gone.
 */
export function workInThread(
  module: string,
  beside: string,
  work?: Pick<WorkCounter, 'begin' | 'end'>,
): void {
  const thread = startOnlyThread(module, beside);
  thread.on('message', answer => {
    work?.end();
    process.send?.(answer);
  });
  thread.on('error', error => {
    throw error;
  });
  process.on('message', order => {
    work?.begin();
    thread.postMessage(order);
  });
  // Not `exit`: it would wait for the thread, which may be in the middle of a statement.
  const end = (): void => void process.kill(process.pid, 'SIGKILL');
  process.on('disconnect', end);
  // The parent may have gone before the listener was added.
  if (!process.connected) end();
}
