/**
 * The layer table: what each folder of `src` may import. docs/internals/architecture.md shows it, and
 * `layers.test.ts` enforces it.
 */

export interface Layer {
  readonly imports: readonly string[];
  /** Folders that may be imported with `import type` only. */
  readonly types?: readonly string[];
}

const core = ['base', 'codec', 'platform'];
const serverSide = [
  ...core,
  'palf',
  'role',
  'rpc',
  'mysql',
  'builtins',
  'tenant',
  'archive',
  'standby',
  'logstream',
  'api',
  'sys',
  'replica',
  'cluster',
  'columnstore',
  'sql',
  'ops',
];

export const layers: Readonly<Record<string, Layer>> = {
  base: { imports: [] },
  codec: { imports: ['base'] },
  platform: { imports: ['base', 'codec'] },
  palf: { imports: ['base', 'codec'] },
  role: { imports: ['base', 'codec'] },
  rpc: { imports: core },
  mysql: { imports: core },
  libsql: { imports: [...core, 'mysql'] },
  builtins: { imports: ['base'] },
  tenant: { imports: [...core, 'mysql', 'builtins'] },
  archive: { imports: core },
  standby: { imports: [...core, 'archive'] },
  logstream: { imports: [...core, 'palf', 'rpc'] },
  api: { imports: ['base'], types: ['palf', 'archive', 'standby', 'role'] },
  sys: { imports: [...core, 'rpc'], types: ['tenant', 'standby', 'role'] },
  replica: {
    imports: [...core, 'rpc', 'logstream', 'tenant', 'archive', 'standby', 'role', 'sys'],
    types: ['api', 'palf'],
  },
  cluster: { imports: [...core, 'palf', 'rpc', 'role', 'api', 'replica'], types: ['sys'] },
  columnstore: { imports: [...core, 'rpc', 'builtins', 'tenant', 'replica'], types: ['api', 'cluster'] },
  sql: { imports: [...core, 'mysql', 'builtins', 'tenant', 'api'] },
  ops: { imports: [...core, 'rpc', 'archive', 'role', 'api', 'sys', 'replica', 'cluster'] },
  client: { imports: [...core, 'mysql', 'api'] },
  proxy: { imports: [...core, 'mysql', 'api', 'client'] },
  server: { imports: [...serverSide, 'client', 'proxy', 'libsql'] },
  dashboard: { imports: ['base', 'api', 'client'] },
  lab: { imports: [...serverSide, 'server', 'client'] },
  cli: { imports: ['base', 'mysql', 'sql', 'api', 'client', 'lab', 'server'] },
};
