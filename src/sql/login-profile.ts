/**
 * Keeps the settings that a login reads of its tenant, until the tenant's log advances. A change is
 * acknowledged only after that, so no writer has to report it. Only a leader keeps them, and not across a
 * change of its mode or a rewind. Users and passwords are always read afresh.
 */
import type { TenantEngine } from '../tenant/engine.ts';
import { readSessionDefaults } from './isolation.ts';
import { readTenantDialect } from './native/tenant-dialect.ts';
import { readWholeDoubles } from './whole-doubles.ts';

type Reader<Value> = (engine: TenantEngine) => Promise<Value>;

function keptUntilCommit<Value>(read: Reader<Value>): Reader<Value> {
  const kept = new WeakMap<TenantEngine, { readonly version: string; readonly value: Value }>();
  return async engine => {
    if (!engine.leads) return read(engine);
    // It is taken before the read, so a commit that overlaps the read voids the value.
    const version = `${engine.modeChanges}/${engine.state().appliedLsn}`;
    const known = kept.get(engine);
    if (known?.version === version) return known.value;
    const value = await read(engine);
    kept.set(engine, { version, value });
    return value;
  };
}

export const loginProfile = {
  defaults: keptUntilCommit(readSessionDefaults),
  dialect: keptUntilCommit(readTenantDialect),
  wholeDoubles: keptUntilCommit(readWholeDoubles),
};
