/** The operations that change the content of a tenant's database. */
import { z } from 'zod';
import { scriptBytesMax } from '../base/limits.ts';
import { type Scn, scn } from '../base/scalars.ts';
import { operation } from './operation-row.ts';
import type { Progress } from './tenant-types.ts';

export interface RewindRequest {
  readonly untilScn: Scn;
  /** Changes nothing if the tenant has already been rewound to this SCN, and that was not undone. */
  readonly once?: boolean;
}

export interface RewindOutcome {
  /** True if `once` found the rewind done. */
  readonly wasRewound?: boolean;
  /** A rewind to this SCN undoes the rewind. */
  readonly undoScn: Scn;
  readonly warnings: readonly string[];
}

export interface ScriptRequest {
  readonly sql: string;
  /** With a name, the script runs in one transaction, and only if the tenant has not applied it yet. */
  readonly migration: string | null;
  /** `try` rolls the migration back after its checks. `mark` records it without running it. */
  readonly action?: 'run' | 'try' | 'mark';
  /** The default is the tenant's. */
  readonly dialect?: 'mysql' | 'sqlite' | undefined;
}

export interface ScriptOutcome {
  /** The tenant had already applied the migration. */
  readonly wasApplied: boolean;
  readonly changes: number;
  /** One for each query. Decimals and large integers are strings, and bytes are written as x'00ff'. */
  readonly results: readonly {
    readonly columns: readonly string[];
    readonly rows: readonly (readonly (string | number | null)[])[];
  }[];
}

interface AppliedMigrations {
  readonly migrations: readonly string[];
  /** Of each text, or null for a mark that stands for any. */
  readonly digests?: readonly (string | null)[];
  readonly dialect: 'mysql' | 'sqlite';
  /** The tenant has libSQL tokens, and nobody has chosen its dialect. */
  readonly isDialectInDoubt?: boolean;
}

export interface RecordChange {
  readonly migration: string;
  readonly action: 'replace' | 'remove';
  /** The text that `replace` records. An empty one stands for any. */
  readonly sql: string;
}

export interface SqlOperations {
  runScript(name: string, request: Pick<ScriptRequest, 'sql' | 'migration'>): Promise<ScriptOutcome>;
  runScriptWithOptions(name: string, request: ScriptRequest): Promise<ScriptOutcome>;
  migrations(name: string): Promise<AppliedMigrations>;
  amendMigration(name: string, change: RecordChange): Promise<{ readonly wasRecorded: boolean }>;
  /** The secret is root's password for one login at the tenant's leader, within a minute. */
  operatorLogin(name: string): Promise<{ readonly secret: string }>;
  /** 0 bytes stand for no limit. */
  sizeLimit(name: string): Promise<{ readonly bytes: number; readonly isDefault: boolean }>;
  /** Null returns to the server's limit. */
  setSizeLimit(name: string, bytes: number | null): Promise<void>;
}

export interface DataOperations extends SqlOperations {
  setSysPassword(request: { readonly password: string }): Promise<void>;
  rewindTenant(name: string, request: RewindRequest, progress?: Progress): Promise<RewindOutcome>;
}

const name = z.string().min(1).max(64);
export const isScriptTooLong = (sql: string): boolean =>
  new TextEncoder().encode(JSON.stringify(sql)).length > scriptBytesMax;
const script = z.string().refine(sql => !isScriptTooLong(sql), 'must be at most 512 KiB');
const migrationName = z.string().min(1).max(255);
const migration = migrationName.nullable().default(null);

export const dataOperations = {
  'tenant-sql': operation({
    summary: 'Run a script on a tenant as its root user; a named migration is applied exactly once.',
    input: z.strictObject({ name, sql: script, migration }),
    changes: true,
    method: 'runScript',
    parameters: ({ name, ...request }) => [name, request],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, demand: 'guest' },
  }),
  'tenant-script': operation({
    summary:
      'Run a script as tenant-sql does, in a given dialect; or try a migration, or mark it as applied.',
    input: z
      .strictObject({
        name,
        sql: script,
        migration,
        action: z.enum(['run', 'try', 'mark']).default('run'),
        dialect: z.enum(['mysql', 'sqlite']).optional(),
      })
      .refine(
        input => input.action === 'run' || input.migration !== null,
        'try and mark require a migration',
      ),
    changes: true,
    method: 'runScriptWithOptions',
    parameters: ({ name, ...request }) => [name, request],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, demand: 'guest' },
  }),
  'tenant-migrations': operation({
    summary: 'List the named migrations that a tenant has applied, and show its dialect.',
    input: z.strictObject({ name }),
    changes: false,
    method: 'migrations',
    parameters: input => [input.name],
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true, demand: 'guest' },
  }),
  'tenant-migration-amend': operation({
    summary: "Replace the text in a tenant's record of a migration, or remove that record. Nothing runs.",
    input: z.strictObject({
      name,
      migration: migrationName,
      action: z.enum(['replace', 'remove']),
      sql: script.default(''),
    }),
    changes: true,
    method: 'amendMigration',
    parameters: ({ name, ...change }) => [name, change],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false, demand: 'guest' },
  }),
  'tenant-login': operation({
    summary:
      "Get a secret that serves as root's password for one login at a tenant's leader, within a minute.",
    input: z.strictObject({ name }),
    changes: true,
    method: 'operatorLogin',
    parameters: input => [input.name],
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: false },
  }),
  'sys-password-set': operation({
    summary: "Set the password of root@sys. Only a server's own http.token may do this.",
    input: z.strictObject({ password: z.string().min(1).max(256) }),
    changes: true,
    method: 'setSysPassword',
    parameters: input => [input],
    route: { runsAt: 'root', arity: 1, repeatable: false },
  }),
  'tenant-limit': operation({
    summary: 'Show the size limit of a tenant.',
    input: z.strictObject({ name }),
    changes: false,
    method: 'sizeLimit',
    parameters: input => [input.name],
    route: { runsAt: 'tenant-leader', arity: 1, repeatable: true },
  }),
  'tenant-limit-set': operation({
    summary: "Set the size limit of a tenant: 0 for none, or null for the server's.",
    input: z.strictObject({ name, bytes: z.int().min(0).nullable() }),
    changes: true,
    method: 'setSizeLimit',
    parameters: input => [input.name, input.bytes],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
  'tenant-rewind': operation({
    summary:
      'Give a primary tenant the tables and rows that it had at an earlier time; with `once`, unless that is done.',
    input: z.strictObject({ name, untilScn: z.int().min(0), once: z.boolean().default(false) }),
    changes: true,
    method: 'rewindTenant',
    parameters: input => [input.name, { untilScn: scn(input.untilScn), once: input.once }],
    route: { runsAt: 'tenant-leader', arity: 2, repeatable: false },
  }),
};
