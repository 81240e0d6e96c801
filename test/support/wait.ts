/** How tests wait in real time. There is one deadline, which only a hang should reach. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { abortable } from '../../src/base/abortable.ts';
import { waitFor } from '../../src/lab/wait.ts';

export const deadlineMs = Number(process.env['OBSTANDBY_TEST_DEADLINE_MS'] ?? 120_000);

/** A request takes CPU time from the server that the test waits for. A synchronous check is cheap. */
const requestPollMsMax = 50;
const checkPollMs = 1;

type Read<Value> = () => Value | Promise<Value>;

/**
 * Calls `read` until its result satisfies `holds`, and returns that result. By default, any result but
 * `false` does. An error means "not yet". At the deadline, it throws with the last result or error.
 * Vitest never forgives a failed `.resolves` or `.rejects`, so `read` must not use them.
 */
export function until<Value>(read: Read<Value>): Promise<Value>;
export function until<Value>(
  what: string,
  read: Read<Value>,
  holds?: (value: Value) => boolean,
): Promise<Value>;
export async function until<Value>(
  what: string | Read<Value>,
  read = what as Read<Value>,
  holds = (value: Value): boolean => value !== false,
): Promise<Value> {
  const deadline = AbortSignal.timeout(deadlineMs);
  let last: unknown = 'no response';
  for (let polls = 1; !deadline.aborted; polls += 1) {
    let pollMs = checkPollMs;
    try {
      const reading = read();
      if (reading instanceof Promise) pollMs = Math.min(2 * polls, requestPollMsMax);
      const value = reading instanceof Promise ? await abortable(reading, deadline) : reading;
      if (holds(value)) return value;
      last = value;
    } catch (error) {
      if (!deadline.aborted) last = error;
    }
    await sleep(pollMs);
  }
  const text = last instanceof Error ? last.message : inspect(last, { depth: 6, breakLength: Infinity });
  throw new Error(`Timed out after ${deadlineMs} ms waiting for: ${String(what)}\nLast result: ${text}`);
}

/** Repeats `step`, such as a tick of a manual clock, until the condition holds. An error ends the wait. */
export const repeatUntil = (condition: () => boolean, step: () => void): Promise<void> =>
  waitFor(
    String(condition),
    deadlineMs,
    () => {
      if (condition()) return true;
      step();
      return false;
    },
    checkPollMs,
  );
