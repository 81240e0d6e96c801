/**
 * The last line of a terminal, which shows what a command is doing now, and for how long. Any other output
 * first clears it. Without a terminal nothing is written.
 */
import { printable } from './text/printable.ts';

const redrawMs = 1_000;
const erase = '\r\u001b[K';

let shown: { activity: string; text: string; since: number; timer: NodeJS.Timeout } | undefined;
let isHidden = false;

/** The time on the line starts again when `activity` changes. */
export function showLiveLine(activity: string, text = activity): void {
  if (!process.stderr.isTTY || isHidden) return;
  const since = shown?.activity === activity ? shown.since : performance.now();
  shown = { activity, text, since, timer: shown?.timer ?? setInterval(draw, redrawMs).unref() };
  draw();
}

export function clearLiveLine(): void {
  if (shown === undefined) return;
  clearInterval(shown.timer);
  shown = undefined;
  process.stderr.write(erase);
}

/** Work that goes on meanwhile must not draw over a question. */
export async function withoutLiveLine<Result>(use: () => Promise<Result>): Promise<Result> {
  clearLiveLine();
  isHidden = true;
  try {
    return await use();
  } finally {
    isHidden = false;
  }
}

/** Prints to standard error, and draws the line again below. */
export function printAboveLiveLine(text: string): void {
  if (shown !== undefined) process.stderr.write(erase);
  console.error(text);
  draw();
}

function draw(): void {
  if (shown === undefined) return;
  const seconds = Math.floor((performance.now() - shown.since) / 1_000);
  const time = seconds === 0 ? '' : ` (${seconds} s)`;
  // A line that wraps cannot be redrawn. A terminal without a size reports 0.
  const width = (process.stderr.columns || 80) - 1 - time.length;
  process.stderr.write(`${erase}${printable(shown.text).slice(0, width)}${time}`);
}
