/** The duration syntax of the CLI, SQL, configuration files, and source and destination strings. */

const units: readonly (readonly [RegExp, number])[] = [
  [/^(ms|msecs?|milliseconds?)$/, 1],
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, 86_400_000],
  [/^(w|weeks?)$/, 604_800_000],
];

/**
 * Parses `500ms`, `1.5s`, `5 min`, `1h30m` or `1w` to whole milliseconds; null if the text is not a duration.
 * Units must decrease from left to right. A number without a unit is accepted only if the caller names a
 * `defaultUnit`.
 */
export function parseDuration(text: string, defaultUnit?: 's'): number | null {
  const given = text.trim().toLowerCase();
  const full = /^[\d.]+$/.test(given) ? `${given}${defaultUnit ?? ''}` : given;
  const term = /(\d+(?:\.\d+)?|\.\d+) *([a-z]+) */y;
  let [totalMs, lastUnitMs] = [0, Number.POSITIVE_INFINITY];
  do {
    const [, count, name = ''] = term.exec(full) ?? [];
    const unitMs = units.find(([names]) => names.test(name))?.[1];
    if (unitMs === undefined || unitMs >= lastUnitMs) return null;
    totalMs += Number(count) * unitMs;
    lastUnitMs = unitMs;
  } while (term.lastIndex < full.length);
  return totalMs > Number.MAX_SAFE_INTEGER ? null : Math.round(totalMs);
}

/** The exact duration in its largest whole unit, as `parseDuration` reads it. */
export function durationText(ms: number): string {
  const sizes = [
    ['d', 86_400_000],
    ['h', 3_600_000],
    ['m', 60_000],
    ['s', 1_000],
  ] as const;
  const [unit, unitMs] = sizes.find(([, size]) => ms % size === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}
