/**
 * Audit records: one event for each call of an operation that changes something, through HTTP or SQL, and for
 * each export.
 *
 * Must never record a secret. A source or destination is reduced to its address, and a failure to its code,
 * because the message may quote the input.
 */
import { changedText } from '../../api/cluster/changed-tenants.ts';
import type { Caller } from '../../api/cluster/event-types.ts';
import { operations, type ServerOperations } from '../../api/operations.ts';
import type { GroupOutcome } from '../../api/site/group-types.ts';
import type { TenantOutcome } from '../../api/tenant-batch.ts';
import { isObError, type ObError } from '../../base/errors.ts';
import type { Logger } from '../../platform/logger.ts';
import { parseInvitation } from '../site/pairing/invitation-text.ts';
import type { NewEvent } from './event-log.ts';
import { eventTextMax } from './limits.ts';

export interface AuditOptions {
  readonly record: (event: NewEvent) => void;
  readonly logger: Logger;
}

type Fields = Readonly<Record<string, unknown>>;

const operationByMethod = new Map<string | symbol, string>(
  Object.entries(operations).flatMap(([name, { changes, method }]) => (changes ? [[method, name]] : [])),
);

/** The methods whose second parameter is a source or destination. */
const takesLocation: ReadonlySet<string | symbol> = new Set<keyof ServerOperations>([
  'setLogRestoreSource',
  'setLogArchiveDest',
]);
const locationField = /^(source|dest|from|archive)$/;
const secretField = /password|secret|^(sql|checks)$/i;
const removed = '***';

/** `target`, with a record of what `caller` does through it. */
export function audited(target: ServerOperations, caller: Caller, options: AuditOptions): ServerOperations {
  return new Proxy(target, {
    get(_, method) {
      const run = (...all: unknown[]): Promise<unknown> =>
        Reflect.apply(target[method as keyof ServerOperations], target, all) as Promise<unknown>;
      const operation = operationByMethod.get(method);
      if (operation === undefined) return run;
      return async (...all: unknown[]): Promise<unknown> => {
        const parameters = all.filter(each => typeof each !== 'function');
        if (parameters.some(isDryRun)) return run(...all);
        const words = parameters.flatMap((each, index) =>
          wordsOf(each, index === 1 && takesLocation.has(method)),
        );
        const tenant = tenantOf(operation, parameters);
        const detailOf = (result: unknown): NewEvent['detail'] => ({
          ...changedBy(operation, parameters[0], result),
          ...otherSiteOf(operation, parameters, result),
        });
        const ofFailure = ({ code, details }: ObError): NewEvent['detail'] =>
          otherSiteOf(operation, parameters, code.startsWith('OBS_MOVE_') ? details : null);
        const call = { operation, tenant, words, detailOf, ofFailure };
        return auditedCall(call, caller, options, () => run(...all));
      };
    },
  });
}

/** The tenants whose roles a command for many has changed, or begun to change. */
function changedBy(operation: string, request: unknown, result: unknown): NewEvent['detail'] {
  if (operation === 'group-role-change')
    return { changed: (result as GroupOutcome).members.map(({ tenant }) => tenant).join(' ') };
  if (operation !== 'site-role-change') return {};
  const outcomes = (result as readonly TenantOutcome[]).map(({ tenant, state, error }) => ({
    tenant,
    isChanged: state === 'done' || state === 'incomplete' || error?.details['stoppedAt'] !== undefined,
  }));
  return { changed: changedText(String((request as Fields)['pattern']), outcomes, eventTextMax) };
}

/** The operations whose arguments name the other site only in a secret, and the detail that names it. */
const otherSiteKeys: Readonly<Record<string, string>> = {
  'tenant-move': 'destination',
  'standby-follow': 'source',
};

function otherSiteOf(operation: string, parameters: readonly unknown[], result: unknown): NewEvent['detail'] {
  const key = otherSiteKeys[operation];
  if (key === undefined) return {};
  const site = (isFields(result) ? result['site'] : undefined) ?? inviterIn(parameters.findLast(isFields));
  return typeof site === 'string' ? { [key]: site } : {};
}

function inviterIn(options: Fields | undefined): string | undefined {
  try {
    return parseInvitation(String(options?.['secret'])).site;
  } catch (error) {
    if (!isObError(error, 'OBS_INVITATION_MALFORMED')) throw error;
    return undefined;
  }
}

interface AuditedCall<Result> {
  readonly operation: string;
  readonly tenant: string | null;
  /** Its arguments, without secrets. */
  readonly words: readonly string[];
  /** What the record says about its result. */
  readonly detailOf?: (result: Result) => NewEvent['detail'];
  readonly ofFailure?: (error: ObError) => NewEvent['detail'];
}

/** Runs one call, and records it with its outcome. */
export async function auditedCall<Result>(
  { operation, tenant, words, detailOf, ofFailure }: AuditedCall<Result>,
  caller: Caller,
  options: AuditOptions,
  run: () => Promise<Result>,
): Promise<Result> {
  const call = { caller: caller.name, via: caller.via, from: caller.from, arguments: words.join(' ') };
  // If the server dies during the operation, this line is the only trace of it.
  options.logger.info({ operation, ...call }, 'operation started');
  let outcome = 'OK';
  let ofResult: NewEvent['detail'] | undefined;
  try {
    const result = await run();
    ofResult = detailOf?.(result);
    return result;
  } catch (error) {
    outcome = isObError(error) ? error.code : 'OBS_BUG';
    if (isObError(error)) ofResult = ofFailure?.(error);
    throw error;
  } finally {
    options.record({ module: 'AUDIT', event: operation, tenant, detail: { ...call, outcome, ...ofResult } });
  }
}

const isFields = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isDryRun = (parameter: unknown): boolean =>
  isFields(parameter) && (parameter['verify'] === true || parameter['planOnly'] === true);

function tenantOf(operation: string, [first, second]: readonly unknown[]): string | null {
  const subject = operation === 'job-run' || operation === 'job-schedule' ? second : first;
  const name = isFields(subject) ? (subject['name'] ?? subject['tenant']) : subject;
  return typeof name === 'string' && !/^(cluster|token|group|proxy|invitation)-/.test(operation)
    ? name
    : null;
}

/** A parameter as the words of a command line. */
function wordsOf(value: unknown, isLocation: boolean): string[] {
  if (value === null || value === undefined) return [];
  if (Array.isArray(value)) return value.flatMap(each => wordsOf(each, isLocation));
  if (isFields(value))
    return Object.entries(value).flatMap(([key, field]) => {
      if (Array.isArray(field) && field.length === 0) return [];
      if (secretField.test(key)) return [`${key}=${removed}`];
      const words = wordsOf(field, locationField.test(key));
      return words.length === 0 ? [] : [key === 'name' ? words.join(' ') : `${key}=${words.join(' ')}`];
    });
  if (typeof value !== 'string') return [JSON.stringify(value)];
  // A location in a parameter that is not meant for one may still carry keys.
  const text = isLocation || /:\/\/|=/.test(value) ? addressOf(value) : value;
  return [/^[\w.:;,@/=*[\]-]+$/.test(text) ? text : JSON.stringify(text)];
}

/** Only the start of the text is trusted: anything later may be part of a quoted password. */
function addressOf(location: string): string {
  if (location.trim() === '') return '';
  const known = /^\s*(?:SERVICE=[\w.:;[\]-]+(?=\s|$)|(?:LOCATION=)?(?:file|s3):\/\/[\w./-]*(?=[\s?]|$))/i;
  return known.exec(location)?.[0].trim() ?? removed;
}
