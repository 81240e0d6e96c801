/**
 * Worker threads. Each runs a module located next to the caller's: the source file in a checkout, the
 * compiled file in the package.
 *
 * Node uses WebAssembly in every thread, to strip types and to parse CommonJS. When several threads compile
 * native wrappers for WebAssembly imports at the same time, V8 can free one twice and abort with "Check
 * failed: jit_page.has_value()". V8 compiles a wrapper after a threshold number of calls, so the threshold is
 * set too high to be reached. The generic wrappers stay in use; nothing here depends on their speed.
 */
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { setV8Flag } from './runtime-settings.ts';

/**
 * SQLite recurses for each term of a compound query, also through views, and an overflow ends the process.
 * Node's default holds about 5,000 terms. Only the part of a stack that is used takes memory.
 */
const stackSizeMb = 64;

let isBudgetSet = false;

/** `module`: './worker', without its extension; `beside`: the caller's `import.meta.url`. */
export const moduleBeside = (module: string, beside: string): URL =>
  new URL(`${module}${beside.endsWith('.ts') ? '.ts' : '.js'}`, beside);

export function startThread(module: string, beside: string, options: WorkerOptions = {}): Worker {
  if (!isBudgetSet) {
    setV8Flag('--wasm-wrapper-tiering-budget=2147483647');
    isBudgetSet = true;
  }
  return startOnlyThread(module, beside, options);
}

/**
 * For a process that has loaded its modules, and starts no other thread. It needs no flag, and so the thread
 * can use the bytecode that Node ships for its own modules, which V8 rejects once a flag has changed.
 */
export const startOnlyThread = (module: string, beside: string, options: WorkerOptions = {}): Worker =>
  new Worker(moduleBeside(module, beside), {
    ...options,
    resourceLimits: { stackSizeMb, ...options.resourceLimits },
  });
