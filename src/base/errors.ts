/**
 * The project's only error class. Every failure that a user, an operator or a caller can see has an entry in
 * the catalogue (`catalogue/`, one file per area) that gives its kind, what happened and what to do next.
 *
 * Drivers throw errors; pure cores return them as values. Errors never contain secrets.
 */
import { AssertionError } from './assert.ts';
import { catalogue, type ErrorCode } from './catalogue.ts';
import type { CatalogueRow, ErrorKind, RetryRule } from './error-kind.ts';
import { shellQuoted } from './shell-word.ts';

export type ErrorDetails = Readonly<Record<string, string | number | boolean | null | undefined>>;

export class ObError extends Error {
  override readonly name = 'ObError';
  readonly code: ErrorCode;
  readonly kind: ErrorKind;
  readonly hint: string;
  readonly details: ErrorDetails;

  constructor(code: ErrorCode, details: ErrorDetails = {}, cause?: unknown) {
    const row = catalogue[code];
    const message = fill(row.message, details);
    const { stackTraceLimit } = Error;
    // These are routine responses, thousands a second during recovery. The stack is most of an error's cost.
    if (row.kind === 'not-leader' || row.kind === 'unavailable') Error.stackTraceLimit = 0;
    super(message, cause === undefined ? undefined : { cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.code = code;
    this.kind = row.kind;
    // The caller may know a better next step than the catalogue. As a detail, it crosses threads and wires.
    this.hint = typeof details['nextStep'] === 'string' ? details['nextStep'] : fillHint(row.hint, details);
    this.details = details;
  }

  get mysql(): CatalogueRow['mysql'] {
    return (catalogue[this.code] as CatalogueRow).mysql;
  }

  /** The form that crosses a thread, a wire or `--json`. */
  toJSON(): { code: ErrorCode; kind: ErrorKind; message: string; hint: string; details: ErrorDetails } {
    return {
      code: this.code,
      kind: this.kind,
      message: this.message,
      hint: this.hint,
      details: this.details,
    };
  }
}

/** True for an `ObError`, of the given code if one is named. */
export const isObError = (error: unknown, code?: ErrorCode): error is ObError =>
  error instanceof ObError && (code === undefined || error.code === code);

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** True for a disk failure, a bug or a broken invariant, after which the process must exit. */
export const isFatal = (error: unknown): boolean =>
  error instanceof AssertionError || (isObError(error) && (error.kind === 'disk' || error.kind === 'bug'));

/**
 * True for a catalogued error that the caller may report or retry. An uncatalogued error is neither
 * survivable nor fatal, so code that must stop on unexpected errors uses this check instead of `isFatal`.
 */
export const isSurvivable = (error: unknown): error is ObError =>
  isObError(error) && error.kind !== 'disk' && error.kind !== 'bug';

/** Whether the catalogue gives the error this rule. One from a later release may have an unknown code. */
export const isRetried = ({ code }: { readonly code: ErrorCode }, rule: RetryRule): boolean =>
  (catalogue[code] as CatalogueRow | undefined)?.retry?.includes(rule) === true;

/** Turns a survivable failure into undefined, for work that a later run repeats. */
export const unlessFailed = <Value>(work: Promise<Value>): Promise<Value | undefined> =>
  work.catch((error: unknown) => {
    if (!isSurvivable(error)) throw error;
    return undefined;
  });

/** Resolves with the survivable error of `work`, or with null if it succeeds. */
export const failureOf = (work: Promise<unknown>): Promise<ObError | null> =>
  work.then(
    () => null,
    (error: unknown) => {
      if (!isSurvivable(error)) throw error;
      return error;
    },
  );

/** Rebuilds an error from another thread or host. A newer sender's unknown codes become `OBS_PEER_ERROR`. */
export function reviveError(json: { code: string; message: string; details?: ErrorDetails }): ObError {
  if (Object.hasOwn(catalogue, json.code)) return new ObError(json.code as ErrorCode, json.details ?? {});
  return new ObError('OBS_PEER_ERROR', { code: json.code, message: json.message });
}

/** `{name?}` is a detail that may be missing. It is then left out. */
const fill = (template: string, details: ErrorDetails): string =>
  template.replaceAll(/\{([A-Za-z]\w*)(\?)?\}/g, (_, name: string, optional: string | undefined) =>
    String(details[name] ?? (optional === undefined ? '?' : '')),
  );

/** In a hint, a placeholder in single quotes is a word of a command, whose value must not end the quotes. */
const fillHint = (template: string, details: ErrorDetails): string =>
  template
    .split(/'(\{[A-Za-z]\w*\})'/)
    .map((part, index) => (index % 2 === 0 ? fill(part, details) : shellQuoted(fill(part, details))))
    .join('');
