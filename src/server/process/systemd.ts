/**
 * Readiness and watchdog notification for systemd (sd_notify). Does nothing unless NOTIFY_SOCKET is set.
 *
 * Node has no Unix datagram sockets, so `systemd-notify` sends the messages and the unit needs
 * `NotifyAccess=all`. One small shell starts it for each line of input, because forking a large server for
 * every ping would stall commits. The pings come from the event loop: they stop when it does.
 */
import { spawn } from 'node:child_process';
import { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { Periodic } from '../../platform/periodic.ts';

const relayScript = 'while IFS= read -r line; do systemd-notify "$line" </dev/null; done';
const pingsPerTimeout = 4;

export class SystemdNotifier {
  readonly #environment: NodeJS.ProcessEnv;
  readonly #logger: Logger;
  readonly #clock: Clock;
  #relay: Writable | null = null;
  #isReady = false;

  constructor(environment: NodeJS.ProcessEnv, logger: Logger, clock: Clock) {
    this.#environment = environment;
    this.#logger = logger;
    this.#clock = clock;
  }

  /** Ends the unit's start-up and starts the watchdog. A later call only changes the status line. */
  ready(status: string): void {
    if (!this.#environment['NOTIFY_SOCKET']) return;
    this.#send(`STATUS=${status}`);
    if (this.#isReady) return;
    this.#isReady = true;
    this.#send('READY=1');
    const timeoutMs = watchdogMs(this.#environment);
    if (timeoutMs !== null)
      new Periodic(this.#clock, timeoutMs / pingsPerTimeout, () => this.#send('WATCHDOG=1')).start();
  }

  #send(message: string): void {
    try {
      if (this.#relay?.writable !== true) this.#relay = this.#startRelay();
      if (!this.#relay.writableNeedDrain) this.#relay.write(`${message}\n`);
    } catch (error) {
      // Out of memory or descriptors: the next ping tries again.
      this.#failed(error);
    }
  }

  /** The relay exits when its input closes, so it never outlives this process. */
  #startRelay(): Writable {
    const { NOTIFY_SOCKET, PATH } = this.#environment;
    const relay = spawn('/bin/sh', ['-c', relayScript], {
      env: { NOTIFY_SOCKET, PATH },
      stdio: ['pipe', 'ignore', 'pipe'],
    });
    relay.on('error', error => this.#failed(error)).unref();
    relay.stdin.on('error', error => this.#failed(error));
    relay.stderr.on('data', text => this.#failed(text));
    for (const pipe of [relay.stdin, relay.stderr]) if (pipe instanceof Socket) pipe.unref();
    return relay.stdin;
  }

  #failed(cause: unknown): void {
    this.#logger.warn({ error: String(cause).trim() }, 'cannot notify systemd');
  }
}

/** Null if this process has no watchdog. */
function watchdogMs({ WATCHDOG_USEC, WATCHDOG_PID }: NodeJS.ProcessEnv): number | null {
  const isOurs = WATCHDOG_PID === undefined || Number(WATCHDOG_PID) === process.pid;
  const timeoutMs = Number(WATCHDOG_USEC) / 1_000;
  return isOurs && timeoutMs > 0 ? timeoutMs : null;
}
