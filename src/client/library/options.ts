/** The options of the client library, and their validation. */
import type { SslOptions } from 'mysql2';
import { z } from 'zod';
import { parseAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { timeoutMsMax } from './limits.ts';

interface CommonOptions {
  readonly tenant: string;
  /** Without `@tenant`. Default: `root`. */
  readonly user?: string;
  readonly password: string;
  /** TLS options as in mysql2, but `verifyIdentity` defaults to true. Each new SQL connection reads them. */
  readonly ssl?: SslOptions;
  /** How many calls run at once; the others wait. Default: 10. */
  readonly poolSize?: number;
  /** The deadline of a call, with all its retries. Default: 30,000. */
  readonly timeoutMs?: number;
  /** How long past its deadline or abort a call may take to learn the outcome of a write. Default: 10,000. */
  readonly resolveMs?: number;
  /** If false, writes carry no request id, and fail with an unknown outcome if interrupted. Default: true. */
  readonly exactlyOnce?: boolean;
  /** Default: 1,000. */
  readonly probeIntervalMs?: number;
  /** A server or proxy that does not answer a probe for this long is hung. Default: 2,000. */
  readonly probeTimeoutMs?: number;
  /** `SET` statements that run on each new connection. */
  readonly sessionSql?: readonly string[];
  /** Receives problems that the client works around, such as a damaged route cache. */
  readonly onWarning?: (message: string, context: object) => void;
}

export interface DirectOptions extends CommonOptions {
  /** For each site: the API URLs of one or more servers, and a `read` token. */
  readonly sites: readonly { readonly urls: readonly string[]; readonly token: string }[];
  /** Keeps the routes, so that the client can start while every config server is down. */
  readonly cacheFile?: string;
  /** Preferred zones for weak reads, best first: `zone` or `cluster/zone`. */
  readonly readZones?: readonly string[];
}

export interface ProxyOptions extends CommonOptions {
  /** `host:port` of each proxy. */
  readonly proxies: readonly string[];
}

export type ClientOptions = DirectOptions | ProxyOptions;

export interface CallOptions {
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends CallOptions {
  /** `weak` lets a replica serve the read. Default: `strong`. */
  readonly consistency?: 'strong' | 'weak' | undefined;
  /** How old the data of a weak read may be. Default: 5,000. */
  readonly maxLagMs?: number | undefined;
  /** Whether a weak read sees the completed writes of this client. Default: true. */
  readonly readYourWrites?: boolean | undefined;
}

export const milliseconds = z.int().min(1).max(timeoutMsMax);
const url = z.url({ protocol: /^https?$/ }).transform(text => text.replace(/\/+$/, ''));
const address = z.string().refine(text => parseAddress(text) !== undefined, 'expected host:port');
const name = z.string().regex(/^[^@#]+$/, 'expected a name without @ or #');

export const sitesSchema = z.array(z.strictObject({ urls: z.array(url).min(1), token: z.string().min(1) }));

const settingsSchema = z
  .strictObject({
    tenant: name,
    user: name.default('root'),
    password: z.string(),
    ssl: z.custom<SslOptions>(value => typeof value === 'object').optional(),
    poolSize: z.int().min(1).max(1_000).default(10),
    timeoutMs: milliseconds.default(30_000),
    resolveMs: milliseconds.default(10_000),
    exactlyOnce: z.boolean().default(true),
    probeIntervalMs: milliseconds.default(1_000),
    probeTimeoutMs: milliseconds.max(3_600_000).default(2_000),
    sessionSql: z
      .array(z.string().regex(/^\s*set\s(?!.*autocommit)/is, 'expected a SET statement, and no autocommit'))
      .default([]),
    onWarning: z.custom<CommonOptions['onWarning']>(value => typeof value === 'function').optional(),
    sites: sitesSchema.default([]),
    cacheFile: z.string().min(1).optional(),
    readZones: z.array(z.string()).default([]),
    proxies: z.array(address).default([]),
  })
  .refine(({ sites, proxies }) => (sites.length === 0) !== (proxies.length === 0), 'give sites or proxies');

export type Settings = z.output<typeof settingsSchema>;

export const invalidArgument = (what: string): ObError => new ObError('OBS_CLIENT_ARGUMENT', { what });

export const settingsOf = (options: ClientOptions): Settings => checked(settingsSchema, options);

/** Throws OBS_CLIENT_ARGUMENT. */
export function checked<Schema extends z.ZodType>(schema: Schema, options: unknown): z.output<Schema> {
  const parsed = schema.safeParse(options);
  if (parsed.success) return parsed.data;
  const issues = parsed.error.issues.map(({ path, message }) => `${path.join('.') || 'options'}: ${message}`);
  throw invalidArgument(issues.join('; '));
}

/** The fields of `ReadOptions`. Applications may share one such object among reads and writes. */
export const callFields: readonly string[] = [
  'timeoutMs',
  'signal',
  'consistency',
  'maxLagMs',
  'readYourWrites',
];

/** For an argument that limits what a call destroys: ignoring a mistyped field would lift the limit. */
export function checkFields(what: string, given: object, known: readonly string[]): void {
  if (Object.prototype.toString.call(given) !== '[object Object]')
    throw invalidArgument(`${what} must be an object`);
  for (const [name, value] of Object.entries(given))
    if (value !== undefined && !known.includes(name))
      throw invalidArgument(`'${name.slice(0, 64)}' is unknown in ${what}; use ${known.join(', ')}`);
}

export function wholeNumber(what: string, value: number, min: number, max = Number.MAX_SAFE_INTEGER): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw invalidArgument(`${what} must be a whole number from ${min} to ${max}`);
}
