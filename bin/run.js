/**
 * Runs the command line in this process. A checkout always runs its sources, so a stale `dist` has no effect.
 * An installed package has only `dist`, because Node does not strip types below `node_modules`.
 */
import { existsSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { homedir } from 'node:os';
import { enablePrivateCompileCache } from './compile-cache.js';
import { refuse } from './refuse.js';

// Every tenant's log writes and flushes share libuv's thread pool. With its 4 threads, a few checkpoints
// would delay all commits. The pool reads this when it is first used, which is later than here.
process.env['UV_THREADPOOL_SIZE'] ??= '16';

// A container may run as a user with neither HOME nor an entry in /etc/passwd. Every search for the home
// directory would then throw, also those inside the AWS SDK.
try {
  homedir();
} catch {
  process.env['HOME'] = '/nonexistent';
}

const incompleteExitCode = 4;

// A reader such as `head` may leave early. The command still finishes its work and returns its own exit code.
for (const stream of [process.stdout, process.stderr])
  stream.on('error', (/** @type {NodeJS.ErrnoException} */ error) => {
    if (error.code === 'EPIPE' || stream === process.stderr) return;
    console.error(`Cannot write the output: ${error.message}`);
    process.once('exit', code => (process.exitCode = code || incompleteExitCode));
  });

const main = ['../src/cli/main.ts', '../dist/cli/main.js']
  .map(path => new URL(path, import.meta.url))
  .find(url => existsSync(url));

if (main === undefined) {
  refuse(
    'This installation of obstandby has no compiled code: its "prepare" script did not run.',
    'Run "npm ci && npm pack" in a checkout and install the tarball.',
  );
} else {
  // With cached bytecode an arbiter starts in a third of the time.
  enablePrivateCompileCache();
  if (main.pathname.endsWith('.ts')) resolveSourcesDirectly();
  await import(main.href);
}

/**
 * The sources import each other by exact relative paths. Node would check the file, its links and its package
 * for each of their thousands of imports, which is a quarter of the time that a server takes to load.
 */
function resolveSourcesDirectly() {
  registerHooks({
    resolve: (specifier, context, next) =>
      specifier.startsWith('.') && specifier.endsWith('.ts')
        ? { url: new URL(specifier, context.parentURL).href, format: 'module-typescript', shortCircuit: true }
        : next(specifier, context),
  });
}
