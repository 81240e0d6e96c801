/** Exact decimals: parsing, rounding half away from zero like MySQL, and fixed-scale formatting. Pure. */

/** The number `units / 10^scale`. */
export interface Decimal {
  readonly units: bigint;
  readonly scale: number;
}

/** A double holds every decimal of this many significant digits. */
const exactDigits = 15;

/** The bounds keep the powers of ten small, whatever a client sends. */
const numberPattern = /^\s*([-+]?)(\d{0,400})(?:\.(\d{0,400}))?(?:e([-+]?\d{1,3}))?\s*$/i;

/** Null if the value is not a number as a whole. A double is read as its shortest decimal text. */
export function parseDecimal(value: string | number | bigint): Decimal | null {
  const [, sign = '', whole = '', fraction = '', exponent = '0'] = numberPattern.exec(String(value)) ?? [];
  if (whole === '' && fraction === '') return null;
  return { units: BigInt(sign + whole + fraction), scale: fraction.length - Number(exponent) };
}

export const magnitude = (units: bigint): bigint => (units < 0n ? -units : units);

export function rounded({ units, scale }: Decimal, to: number): Decimal {
  if (to >= scale) return { units: units * 10n ** BigInt(to - scale), scale: to };
  const divisor = 10n ** BigInt(scale - to);
  const half = units < 0n ? -divisor / 2n : divisor / 2n;
  return { units: (units + half) / divisor, scale: to };
}

export function formatDecimal({ units, scale }: Decimal): string {
  const digits = String(magnitude(units)).padStart(scale + 1, '0');
  const text = scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
  return units < 0n ? `-${text}` : text;
}

/** The number with `scale` fraction digits. Unless it `rounds`, a number that has more keeps them. */
export function fixedText(value: number | bigint, scale: number, rounds: boolean): string {
  return paddedText(value, scale) ?? exactFixedText(value, scale, rounds);
}

/** Nearly every stored decimal is short and has nothing to round, so it only lacks zeros. */
function paddedText(value: number | bigint, scale: number): string | undefined {
  const text = String(value);
  if (text.length > exactDigits || !/^-?\d+(?:\.\d+)?$/.test(text)) return undefined;
  const point = text.indexOf('.');
  if (point < 0) return scale === 0 ? text : `${text}.${'0'.repeat(scale)}`;
  return text.length - point - 1 <= scale ? text.padEnd(point + 1 + scale, '0') : undefined;
}

/** `fixedText` for any number. */
export function exactFixedText(value: number | bigint, scale: number, rounds: boolean): string {
  const decimal = parseDecimal(rounds ? withoutNoise(value, scale) : value);
  if (decimal === null) return String(value);
  return formatDecimal(rounded(decimal, rounds ? scale : Math.max(scale, decimal.scale)));
}

/** A DOUBLE as MySQL writes it: with an exponent from 1e15 on, and below 1e-15. */
export function doubleText(value: number): string {
  const size = Math.abs(value);
  if (size >= 1e15 || (size < 1e-15 && size > 0)) return value.toExponential().replace('e+', 'e');
  return size < 1e-6 ? fixedText(value, 0, false) : String(value);
}

/** Whether a double cannot hold a literal with a fraction. */
export function losesDigits(text: string): boolean {
  const written = text.length > 16 && /^-?\d*\.\d+$/.test(text) ? parseDecimal(text) : null;
  return written !== null && fixedText(Number(text), written.scale, false) !== formatDecimal(written);
}

/** The double with the fewest digits that has the same value in single precision. */
export function shortestSingle(value: number): number {
  for (let digits = 6; digits <= 9; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return short;
  }
  return value;
}

/** A computed double without its last bits, which would decide how a half is rounded to `scale`. */
export const withoutNoise = (value: number | bigint, scale: number): string =>
  typeof value === 'number' && Math.abs(value) < 10 ** (exactDigits - 1 - scale)
    ? value.toPrecision(exactDigits)
    : String(value);
