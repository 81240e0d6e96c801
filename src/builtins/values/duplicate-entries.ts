/** Describes a duplicate entry as MySQL does, for its error and for the warning of INSERT IGNORE. */
import { functionPrefix, type FunctionTable, warn } from '../functions/definition.ts';

/** `(key, value…)`: warns of a duplicate, and is false. */
export const duplicateFunction = `${functionPrefix}duplicate`;

const shown = (value: unknown): string =>
  Buffer.isBuffer(value)
    ? value
        .toString('latin1', 0, 64)
        .replaceAll(/[^ -~]/g, byte => `\\x${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`)
    : String(value as string);

/** The values of a key's columns. An unknown one is undefined. */
export const entryText = (values: readonly unknown[]): string =>
  values.length === 0 || values.includes(undefined) ? '…' : values.map(shown).join('-').slice(0, 64);

export const duplicateFunctions: FunctionTable = {
  duplicate: {
    volatile: true,
    scalar(key, ...values) {
      warn('OBS_SQL_DUPLICATE_KEY', { value: entryText(values), key: String(key) });
      return 0n;
    },
  },
};
