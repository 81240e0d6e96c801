/**
 * Sends every outgoing connection of this process through the name cache, and keeps slow lookups apart.
 *
 * The system's resolver blocks a thread of libuv's pool for each lookup and cannot be interrupted. That pool
 * also does the disk I/O. So only two lookups run here, and while both are slow the others run in a child
 * process. A resolver without threads would ignore /etc/hosts and nsswitch.conf.
 */
import { type ChildProcess, fork } from 'node:child_process';
import dns, { type LookupAddress } from 'node:dns';
import { fileURLToPath } from 'node:url';
import { nodeClock } from './clock.ts';
import { lookupError, lookupMsMax, type NameQuery, names, type Resolve, resolveWith } from './name-cache.ts';
import { PendingRequests } from './pending-requests.ts';
import { moduleBeside } from './thread.ts';

/** Lookups get half of libuv's threads, of which there are four by default. */
const localLookupsMax = 2;
const childThreads = 128;
/** How long a lookup waits for its turn in this process. */
const turnMs = 200;

export interface LookupAnswer {
  readonly id: number;
  readonly found?: LookupAddress[];
  readonly code?: string | undefined;
}

/**
 * Replaces `dns.lookup`, the default of every socket, because `fetch` has no option for it. The client
 * library must not call this: it runs in other people's programs.
 */
export function shareLookups(): void {
  const system = dns.lookup;
  const child = new LookupProcess();
  names.resolve = withOverflow(
    query => resolveWith(system, query),
    query => child.resolve(query),
  );
  dns.lookup = new Proxy(system, {
    // Only sockets that connect pass hints. A listener must not bind to an outdated address.
    apply: (_system, self, all: [string, dns.LookupOptions?]): unknown =>
      Reflect.apply(all[1]?.hints === undefined ? system : names.lookup, self, all),
  });
}

/** Limits the concurrent calls of `local`. A lookup that does not get its turn soon goes to `overflow`. */
function withOverflow(local: Resolve, overflow: Resolve): Resolve {
  const waiting = new Set<() => void>();
  let running = 0;
  const run: Resolve = query => {
    running += 1;
    return local(query).finally(() => {
      running -= 1;
      waiting.values().next().value?.();
    });
  };
  return query => {
    if (running < localLookupsMax) return run(query);
    return new Promise(resolve => {
      const start = (by: Resolve = run): void => {
        waiting.delete(start);
        timer.cancel();
        resolve(by(query));
      };
      const timer = nodeClock.after(turnMs, () => start(overflow));
      waiting.add(start);
    });
  };
}

/** Starts the child on demand. It exits when it has had no request for as long as a lookup may take. */
class LookupProcess {
  readonly #pending = new PendingRequests<LookupAnswer, NameQuery>();
  #child: ChildProcess | null = null;

  async resolve(query: NameQuery): Promise<LookupAddress[]> {
    const child = (this.#child ??= this.#start());
    const id = this.#pending.nextId();
    // Only the child's exit frees a hung thread. Like a lookup, this timer keeps the process alive.
    const timer = setTimeout(() => this.#stop(child), 2 * lookupMsMax);
    const answer = this.#pending.add(id, query, { cancel: () => clearTimeout(timer) });
    if (child.connected) child.send({ id, query });
    else this.#stop(child);
    const { found, code } = await answer;
    if (found === undefined) throw lookupError(query.host, code);
    return found;
  }

  #start(): ChildProcess {
    const child = fork(fileURLToPath(moduleBeside('./lookup-process', import.meta.url)), [], {
      env: { ...process.env, UV_THREADPOOL_SIZE: String(childThreads) },
      execArgv: [],
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
    });
    child.on('message', (answer: LookupAnswer) => this.#pending.take(answer.id)?.resolve(answer));
    child.on('error', () => this.#stop(child)).on('exit', () => this.#stop(child));
    child.unref();
    child.channel?.unref();
    return child;
  }

  #stop(child: ChildProcess): void {
    if (child !== this.#child) return;
    this.#child = null;
    if (child.pid !== undefined) child.kill('SIGKILL');
    this.#pending.rejectAll(({ host }) => lookupError(host));
  }
}
