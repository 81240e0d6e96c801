/** Child processes. Like a worker thread, each runs a module located next to the caller's. It exits when this process does. */
import { type ChildProcess, fork } from 'node:child_process';
import { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { standardError } from './standard-error.ts';
import { moduleBeside, startThread } from './thread.ts';

/** All they learn of the environment: they run what users ask, and the rest may hold passwords and keys of stores. */
const variablesPassedOn = ['LD_LIBRARY_PATH', 'SQLITE_TMPDIR', 'TMPDIR', 'TZ'];

/**
 * `module`: './worker-process', without its extension; `beside`: the caller's `import.meta.url`. The module must end when its
 * channel is cut ('disconnect'): whoever started it may be killed without a word. Messages are structured clones.
 */
export function startProcess(module: string, beside: string, more: NodeJS.ProcessEnv = {}): ChildProcess {
  const variables = Object.entries(process.env).filter(([name]) => variablesPassedOn.includes(name));
  const child = fork(fileURLToPath(moduleBeside(module, beside)), [], {
    env: { ...Object.fromEntries(variables), ...more },
    serialization: 'advanced',
    execArgv: [],
    // Not this process's own standard error: whoever inherits it makes it blocking again, for both.
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  child.stderr?.on('data', (text: Uint8Array) => standardError.write(text));
  // This process does not stay for them.
  child.unref();
  child.channel?.unref();
  if (child.stderr instanceof Socket) child.stderr.unref();
  return child;
}

/**
 * All that such a module does whose work cannot be interrupted, like a statement of SQLite: a thread does the work, named as
 * for `startThread`. The process only passes on what is asked and answered, and ends at once when whoever started it is gone.
 */
export function workInThread(module: string, beside: string): void {
  const thread = startThread(module, beside);
  thread.on('message', answer => process.send?.(answer));
  thread.on('error', error => {
    throw error;
  });
  process.on('message', order => thread.postMessage(order));
  // Not `exit`: it would wait for the thread, which may be in the middle of a statement.
  const end = (): void => void process.kill(process.pid, 'SIGKILL');
  process.on('disconnect', end);
  // It may have been cut before anybody listened.
  if (!process.connected) end();
}
