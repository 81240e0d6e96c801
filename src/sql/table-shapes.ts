/**
 * Caches a tenant's table metadata for the dialect (DEFAULT inside VALUES, 0 for an AUTO_INCREMENT column). On the primary's
 * leader every DDL statement passes through this process and clears the cache before and after it runs. Other replicas
 * change by replay, so their shapes are kept under SQLite's schema version, which each load reads again. Nothing is kept
 * across leader terms.
 */
import { hash } from 'node:crypto';
import type { TenantEngine } from '../tenant/engine.ts';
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
 * Returns one object for equal shapes. The dialect keeps one translation of each text, and uses it only with the same shape
 * objects, so the tenants of one application would otherwise replace each other's at every statement.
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

export class TableShapes {
  readonly #engine: TenantEngine;
  readonly #shapes = new Map<string, TableShape | null>();
  /** of the engine, when these shapes were read */
  #modeChanges = 0;
  #version = 0;
  /** DDL statements that have not been answered yet */
  #changes = 0;
  /** of a replica that does not lead */
  #replayed = { schemaVersion: -1, shapes: new Map<string, TableShape | null>() };

  constructor(engine: TenantEngine) {
    this.#engine = engine;
  }

  /** undefined: not known. */
  get(name: string): TableShape | null | undefined {
    this.#heedMode();
    return this.#shapes.get(tableKey(name));
  }

  /** Changes with every DDL statement on a leader, and with the replica's mode. */
  get version(): number {
    this.#heedMode();
    return this.#version;
  }

  /** A plan that was made at `version` fits the schema that a write gets now. */
  isCurrent(version: number): boolean {
    return this.#changes === 0 && this.version === version;
  }

  /** Runs a DDL statement. It takes effect some time before it is answered. */
  async change<Result>(run: () => Promise<Result>): Promise<Result> {
    this.#changes++;
    this.clear();
    try {
      return await run();
    } finally {
      this.#changes--;
      this.clear();
    }
  }

  clear(): void {
    this.#version++;
    this.#shapes.clear();
    this.#replayed = { schemaVersion: -1, shapes: new Map() };
  }

  /**
   * Loads the named tables that are not known. What a DDL statement overtook, and what an old `snapshot` shows, is used once
   * and not kept.
   */
  async load(
    names: readonly string[],
    read: (name: string) => Promise<TableShape | null>,
    snapshot: boolean,
    schemaVersion: () => Promise<number>,
  ): Promise<ReadonlyMap<string, TableShape | null>> {
    this.#heedMode();
    if (names.length > 0 && this.#engine.state().mode === 'follower')
      return this.#loadReplayed(names, read, await schemaVersion());
    const version = this.#version;
    const loaded = new Map<string, TableShape | null>();
    for (const name of names) {
      const known = this.get(name);
      const shape = known === undefined ? shared(await read(name)) : known;
      loaded.set(tableKey(name), shape);
      this.#heedMode();
      if (snapshot || version !== this.#version || this.#shapes.size >= tableShapesMax) continue;
      if (this.#engine.state().mode === 'leader') this.#shapes.set(tableKey(name), shape);
    }
    return loaded;
  }

  /** A shape that is newer than `schemaVersion` is harmless: the next load reads a newer version and drops it. */
  async #loadReplayed(
    names: readonly string[],
    read: (name: string) => Promise<TableShape | null>,
    schemaVersion: number,
  ): Promise<ReadonlyMap<string, TableShape | null>> {
    if (this.#replayed.schemaVersion !== schemaVersion || this.#replayed.shapes.size >= tableShapesMax)
      this.#replayed = { schemaVersion, shapes: new Map() };
    const { shapes } = this.#replayed;
    for (const name of names)
      if (!shapes.has(tableKey(name))) shapes.set(tableKey(name), shared(await read(name)));
    return new Map(names.map(name => [tableKey(name), shapes.get(tableKey(name)) ?? null]));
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
