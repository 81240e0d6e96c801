/** MySQL's implicit conversions of function arguments, and the usual way to declare a function. */
import type { Cell } from '../../base/cell.ts';
import { parseDecimal } from '../../base/decimal.ts';
import { ObError } from '../../base/errors.ts';
import { warn } from './definition.ts';

export type Value = Exclude<Cell, null>;

/** A function that clients call by its MySQL name. The dialect checks the number of arguments. */
export interface ClientFunction {
  readonly least: number;
  readonly most: number;
  readonly scalar: (...args: Cell[]) => Cell;
}

export type ClientFunctions = Readonly<Record<string, ClientFunction>>;

/** Returns NULL if any argument is NULL. `body` declares the required arguments, and takes up to `most`. */
export const strict = (body: (...args: Value[]) => Cell, most = body.length): ClientFunction => ({
  least: body.length,
  most,
  scalar: (...args) => (args.includes(null) ? null : body(...(args as Value[]))),
});

export const asText = (value: Value): string =>
  value instanceof Uint8Array ? Buffer.from(value).toString() : String(value);

export const asBytes = (value: Value): Buffer =>
  Buffer.from(value instanceof Uint8Array ? value : String(value));

/** A text counts as the number that it starts with. */
export const asNumber = (value: Value): number => Number.parseFloat(asText(value)) || 0;

/** The same, with MySQL's warning if there is more to the text. */
export function leadingNumber(value: Value): number | bigint {
  if (typeof value === 'number' || typeof value === 'bigint') return value;
  const text = asText(value);
  if (/^\s*[-+]?\d{1,19}\s*$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text))
    return BigInt(text);
  if (parseDecimal(text) === null && text.trim() !== '')
    warn('OBS_SQL_TRUNCATED_VALUE', { type: 'DOUBLE', value: text.slice(0, 64) });
  return asNumber(text);
}

export const asInteger = (value: Value): number => Math.round(asNumber(value));

const details = (name: string, type: string, value: Value) => ({
  name,
  type,
  value: asText(value).slice(0, 64),
});

export const wrongValue = (name: string, type: string, value: Value): ObError =>
  new ObError('OBS_SQL_FUNCTION_VALUE', details(name, type, value));

/** The result for an argument that MySQL only warns about. */
export function nullWithWarning(name: string, type: string, value: Value): null {
  warn('OBS_SQL_FUNCTION_VALUE', details(name, type, value));
  return null;
}
