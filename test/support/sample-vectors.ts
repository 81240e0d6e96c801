/** Repeatable vectors whose distances do not tie. */

export function sampleVector(seed: number, dimensions: number): number[] {
  return Array.from({ length: dimensions }, (_, at) => {
    const noise = Math.sin(seed * 127.1 + at * 311.7 + 1) * 43_758.545;
    return Number((2 * (noise - Math.floor(noise)) - 1).toFixed(4));
  });
}

/** Adds options to an index's column list with which libSQL links all of 40 rows, and so searches exactly. */
export const exactIndex = (list: string): string => list.replace(')', ", 'alpha=1e9', 'max_neighbors=40')");
