/** What each data command must do, as functions from one immutable state of a tenant's name to the next. */
import { must } from '../../../src/base/assert.ts';
import { countersOf, differenceOf, type Folder, setCountersSql } from './files.ts';
import type { Script } from './scripts.ts';

/** The first base backup runs in the background, and earlier times need not be restorable. */
export const firstBackupMs = 20_000;

export interface Content {
  readonly file: string;
  readonly migrations: readonly string[];
}

export interface Version extends Content {
  /** All times are in microseconds, as SCNs are. */
  readonly time: number;
}

export interface Tenant {
  readonly history: readonly [Version, ...Version[]];
  readonly tokens: readonly string[];
  /** Every time from this one on must be restorable. */
  readonly keptFrom: number;
  /** The SCN that the last rewind was given. */
  readonly rewoundTo?: number;
}

/** The tenants that have had one name, and were not erased. */
export interface State {
  readonly living: Tenant | null;
  /** In the order of their drops. */
  readonly dropped: readonly Tenant[];
}

interface Expectation {
  /** The state after a success, or null if the command must be refused. */
  readonly after: State | null;
  readonly mayRefuse: boolean;
}

export type Effect = (state: State, now: number) => Expectation;

export const unused: State = { living: null, dropped: [] };

const refusal: Expectation = { after: null, mayRefuse: true };
const success = (after: State): Expectation => ({ after, mayRefuse: false });
const nothingToDo = (after: State): Expectation => ({ after, mayRefuse: true });

export const latest = ({ history }: Tenant): Version => must(history.at(-1), 'a version');

export const versionAt = ({ history }: Tenant, time: number): Version | undefined =>
  history.findLast(version => version.time <= time);

export const withVersion = (tenant: Tenant, content: Content, time: number): Tenant => ({
  ...tenant,
  history: [...tenant.history, { ...content, time }],
});

/** `change` returns null for a command that must be refused. */
const onLiving =
  (
    change: (tenant: Tenant, now: number) => Tenant | null,
    mayRefuse: (tenant: Tenant) => boolean = () => false,
  ): Effect =>
  (state, now) => {
    if (state.living === null) return refusal;
    const living = change(state.living, now);
    return living === null ? refusal : { after: { ...state, living }, mayRefuse: mayRefuse(state.living) };
  };

export const noChange: Effect = onLiving(tenant => tenant);

export const runScript = (folder: Folder, { sql, meant }: Script, migration?: string): Effect =>
  onLiving(
    (tenant, now) => {
      const { file: before, migrations } = latest(tenant);
      if (migration !== undefined && migrations.includes(migration)) return tenant;
      const file = folder.changed(before, meant ?? sql);
      if (file === null) return null;
      return withVersion(tenant, { file, migrations: migrations.concat(migration ?? []) }, now);
    },
    () => meant !== undefined,
  );

/** Tokens and counters do not go back. With `once`, a repeated rewind keeps what was committed since. */
export const rewind = (folder: Folder, time: number, rewoundTo: number, once: boolean): Effect =>
  onLiving(
    (tenant, now) => {
      if (once && tenant.rewoundTo === rewoundTo) return tenant;
      const past = versionAt(tenant, time);
      if (past === undefined) return null;
      const since = tenant.history.slice(tenant.history.indexOf(past)).map(({ file }) => countersOf(file));
      const counters = new Map(countersOf(past.file));
      for (const table of counters.keys())
        counters.set(table, Math.max(...since.map(each => each.get(table) ?? 0)));
      const file = must(folder.changed(past.file, setCountersSql(counters)), 'the rewound file');
      return withVersion({ ...tenant, rewoundTo }, { ...past, file }, now);
    },
    tenant => time < tenant.keptFrom,
  );

/** An export of a past time. */
export const readAt = (time: number): Effect =>
  onLiving(
    tenant => (versionAt(tenant, time) === undefined ? null : tenant),
    tenant => time < tenant.keptFrom,
  );

export const purge = (keepMs: number): Effect =>
  onLiving((tenant, now) => ({ ...tenant, keptFrom: Math.max(tenant.keptFrom, now - keepMs * 1_000) }));

export const createToken = (token: string): Effect =>
  onLiving(
    tenant => ({ ...tenant, tokens: [...new Set([...tenant.tokens, token])].sort() }),
    ({ tokens }) => tokens.includes(token),
  );

/** No dropped tenant may bring the token back. */
export const revokeToken =
  (token: string): Effect =>
  ({ living, dropped }) => {
    const without = (tenant: Tenant): Tenant => ({
      ...tenant,
      tokens: tenant.tokens.filter(each => each !== token),
    });
    const after = { living: living && without(living), dropped: dropped.map(without) };
    return living?.tokens.includes(token) ? success(after) : nothingToDo(after);
  };

export const adopt =
  (content: Content): Effect =>
  (state, time) => {
    if (state.living !== null)
      return differenceOf(content.file, state.living.history[0].file) === null ? nothingToDo(state) : refusal;
    const keptFrom = time + firstBackupMs * 1_000;
    return success({ ...state, living: { history: [{ ...content, time }], tokens: [], keptFrom } });
  };

export const drop: Effect = state =>
  state.living === null
    ? nothingToDo(state)
    : success({ living: null, dropped: [...state.dropped, state.living] });

export const undrop: Effect = state => {
  const living = state.dropped.at(-1);
  if (state.living !== null) return nothingToDo(state);
  return living === undefined ? refusal : success({ living, dropped: state.dropped.slice(0, -1) });
};

export const erase: Effect = ({ living, dropped }) => {
  if (living === null && dropped.length === 0) return nothingToDo(unused);
  return living !== null && dropped.length > 0 ? refusal : success(unused);
};
