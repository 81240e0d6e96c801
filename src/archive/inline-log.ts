/**
 * Decides whether small segments are stored inside their manifests at a location, which halves the
 * writes. Releases before 0.4.0 cannot read such a chain, and an archive does not know its readers. So the
 * decision is made once, by configuration, and stored there for all servers and sites that share the
 * location.
 */
import type { ObjectStore } from '../platform/object-store.ts';
import { inlineLogKey, tenantsPrefix } from './layout.ts';

/** Which locations this server converts: none, those that hold no tenant yet, or all that it writes to. */
export type InlineLog = 'inherit' | 'new' | 'all';

const decisions = new WeakMap<ObjectStore, Promise<boolean>>();

/** `setting` is null where it does not apply. Throws what the store throws. */
export async function inlinesLog(store: ObjectStore, setting: InlineLog | null): Promise<boolean> {
  if (setting === null) return false;
  const deciding = decisions.get(store) ?? decide(store, setting);
  decisions.set(store, deciding);
  // Only a conversion is final.
  if (!(await deciding.catch(() => false))) decisions.delete(store);
  return deciding;
}

async function decide(store: ObjectStore, setting: InlineLog): Promise<boolean> {
  if ((await store.get(inlineLogKey)) !== undefined) return true;
  if (setting === 'inherit') return false;
  if (setting === 'new' && (await store.list(tenantsPrefix, { max: 1 })).length > 0) return false;
  await store.put(
    inlineLogKey,
    Buffer.from('Manifests here may contain log, and need obstandby 0.4.0 or later.\n'),
  );
  return true;
}
