/** The plan of a role change, which is renewed for as long as its dialog waits for the operator. */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { ageText, secondsText } from '../base/quantities.ts';
import { useNow } from './live.ts';

/** The pause before the next check: a minimum, and a multiple of the time that the last one took. */
const pauseMsMin = 5_000;
const pauseFactor = 4;

interface Plan<Value> {
  /** Null until the current request has been checked, and if that failed. */
  readonly value: Value | null;
  readonly error: unknown;
  /** When the check began. Null before the first result. */
  readonly time: number | null;
  /** Resolves when no check runs. The server would refuse the change meanwhile. */
  readonly settled: () => Promise<void>;
}

/** `key` identifies the request. Null ends the checks. */
export function usePlan<Value>(check: () => Promise<Value>, key: string | null): Plan<Value> {
  const [result, setResult] = useState<(Omit<Plan<Value>, 'settled'> & { key: string }) | null>(null);
  const running = useRef(Promise.resolve());
  useEffect(() => {
    if (key === null) return undefined;
    let isCurrent = true;
    let timer: number | undefined;
    const renew = (): void => {
      running.current = running.current.then(async () => {
        if (!isCurrent) return;
        const time = Date.now();
        const outcome = await check().then(
          value => ({ value, error: null }),
          (error: unknown) => ({ value: null, error }),
        );
        setResult({ ...outcome, time, key });
        timer = window.setTimeout(renew, Math.max(pauseMsMin, pauseFactor * (Date.now() - time)));
      });
    };
    renew();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [key]);
  const shown = result?.key === key ? result : { value: null, error: null, time: null };
  return { ...shown, settled: () => running.current };
}

export function PlanAge({ time }: { time: number | null }): JSX.Element | null {
  const now = useNow();
  return time === null ? null : <p class="muted">Checked {ageText(Math.max(0, now - time) / 1_000)}.</p>;
}

const possibleLoss = /(?<=at most )(\d+) ms/g;

/** A server gives a possible loss in milliseconds. */
export const withReadableLoss = (detail: string): string =>
  detail.replaceAll(possibleLoss, (_, ms: string) => secondsText(Number(ms) / 1_000));

/** Null if no detail gives a possible loss. */
export function largestLossText(details: readonly string[]): string | null {
  const losses = details.flatMap(detail => [...detail.matchAll(possibleLoss)].map(([, ms]) => Number(ms)));
  return losses.length === 0 ? null : secondsText(losses.reduce((most, ms) => Math.max(most, ms)) / 1_000);
}
