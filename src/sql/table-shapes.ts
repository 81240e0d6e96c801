/**
 * Caches a tenant's table metadata for the dialect, under SQLite's schema version. On the primary's leader
 * every DDL statement passes through this process and clears the cache, so a translation can use it without
 * asking. Other replicas change by replay, so a translation reads the version first, unless the engine will
 * check it. Nothing is kept across leader terms.
 *
 * The schema can change before a translated statement runs. The engine detects that
 * (`StatementRequest.plannedFor`).
 */
import { hash } from 'node:crypto';
import type { PlannedSchema, TenantEngine } from '../tenant/engine.ts';
import { tableShapesMax } from './limits.ts';
import type { TableShape } from './plan.ts';

/** As SQLite compares names: without regard to ASCII case, and to no other. */
export const tableKey = (name: string): string =>
  name.toLowerCase() === name ? name : name.replaceAll(/[A-Z]+/g, letters => letters.toLowerCase());

/** The shapes that are in use in this process, by the hash of their content. */
const shapesInUse = new Map<string, WeakRef<TableShape>>();
const collected = new FinalizationRegistry<string>(key => {
  if (shapesInUse.get(key)?.deref() === undefined) shapesInUse.delete(key);
});

/**
 * Returns one object for equal shapes. The dialect keeps one translation of each text, and uses it only with
 * the same shape objects, so the tenants of one application would otherwise replace each other's at every
 * statement.
 */
function shared(shape: TableShape | null): TableShape | null {
  if (shape === null) return null;
  const key = hash('sha256', JSON.stringify(shape));
  const equal = shapesInUse.get(key)?.deref();
  if (equal !== undefined) return equal;
  shapesInUse.set(key, new WeakRef(shape));
  collected.register(shape, key);
  return shape;
}

/** The schema that a session sees. That of a transaction may be older than the current one, or its own. */
export type SchemaView = 'current' | 'snapshot' | 'uncommitted';

interface LoadedShapes {
  /** No shape is older than this schema version. */
  readonly schemaVersion: number;
  readonly shapes: ReadonlyMap<string, TableShape | null>;
}

export class TableShapes {
  readonly #engine: TenantEngine;
  readonly #shapes = new Map<string, TableShape | null>();
  /** SQLite's, of `#shapes` */
  #schemaVersion: number | undefined;
  #isCurrent = false;
  /** The engine's count of mode changes when these table schemas were read. */
  #modeChanges = 0;
  #version = 0;

  constructor(engine: TenantEngine) {
    this.#engine = engine;
  }

  /** The schema version that a translation may assume without reading it. */
  get assumedSchemaVersion(): number | undefined {
    this.#heedMode();
    return this.#isCurrent ? this.#schemaVersion : undefined;
  }

  /** The version of the cached shapes, which may be out of date. */
  get lastSchemaVersion(): number | undefined {
    this.#heedMode();
    return this.#schemaVersion;
  }

  /** Returns undefined if the table is not cached for this schema. */
  get(name: string, schema: PlannedSchema | undefined): TableShape | null | undefined {
    this.#heedMode();
    return schema === this.#schemaVersion ? this.#shapes.get(tableKey(name)) : undefined;
  }

  /** Changes with every DDL statement on a leader, and with the replica's mode. */
  get version(): number {
    this.#heedMode();
    return this.#version;
  }

  /** Runs a DDL statement. */
  async change<Result>(run: () => Promise<Result>): Promise<Result> {
    try {
      return await run();
    } finally {
      this.clear();
    }
  }

  clear(): void {
    this.#version++;
    this.#shapes.clear();
    this.#schemaVersion = undefined;
  }

  /**
   * Loads the named tables. A result that DDL has outdated, or that comes from an older or uncommitted
   * schema, is used once and not cached.
   */
  async load(
    names: readonly string[],
    read: (name: string) => Promise<TableShape | null>,
    view: SchemaView,
    readSchemaVersion: () => Promise<number>,
  ): Promise<LoadedShapes> {
    const { version } = this;
    const schemaVersion = await readSchemaVersion();
    const shapes = new Map<string, TableShape | null>();
    let hasRead = false;
    for (const name of names) {
      const known = this.get(name, schemaVersion);
      hasRead ||= known === undefined;
      shapes.set(tableKey(name), known === undefined ? shared(await read(name)) : known);
    }
    const leads = this.#engine.state().mode === 'leader';
    const assumed = this.assumedSchemaVersion;
    const isCurrent = leads && (view === 'current' || assumed === schemaVersion);
    const mayKeep = view !== 'uncommitted' && (isCurrent || assumed === undefined);
    const isNews = hasRead || isCurrent !== this.#isCurrent;
    const isKept = mayKeep && isNews && (await readSchemaVersion()) === schemaVersion;
    if (isKept && version === this.version) {
      if (schemaVersion !== this.#schemaVersion || this.#shapes.size >= tableShapesMax) this.#shapes.clear();
      [this.#schemaVersion, this.#isCurrent] = [schemaVersion, isCurrent];
      for (const [key, shape] of shapes) this.#shapes.set(key, shape);
    }
    return { schemaVersion, shapes };
  }

  /** Another node may have led meanwhile, and changed any table. */
  #heedMode(): void {
    const { modeChanges } = this.#engine;
    if (modeChanges === this.#modeChanges) return;
    this.#modeChanges = modeChanges;
    this.clear();
  }
}

const shapesOfEngines = new WeakMap<TenantEngine, TableShapes>();

/** One cache a tenant, shared by its sessions. */
export function tableShapesOf(engine: TenantEngine): TableShapes {
  const known = shapesOfEngines.get(engine);
  if (known !== undefined) return known;
  const made = new TableShapes(engine);
  shapesOfEngines.set(engine, made);
  return made;
}
