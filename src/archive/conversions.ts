/**
 * Decides whether a location uses a format that earlier releases cannot read. An archive does not know its
 * readers. So the decision is made once, by configuration, and stored there for all servers and sites that
 * share the location.
 */
import type { ObjectStore } from '../platform/object-store.ts';
import { inlineLogKey, pruneManifestsKey, tenantsPrefix } from './layout.ts';
import { unlessCold } from './store/cold-storage.ts';

/** Which locations this server converts: none, those that hold no tenant yet, or all that it writes to. */
export type ConversionScope = 'inherit' | 'new' | 'all';

/** `scope` is null where the setting does not apply. Throws what the store throws. */
type Conversion = (store: ObjectStore, scope: ConversionScope | null) => Promise<boolean>;

/** The content of the objects that record a conversion. Only their presence counts. */
export const flagTexts = {
  inlineLog: 'Manifests here may contain log, and need obstandby 0.4.0 or later.\n',
  pruneManifests: 'Purges here may delete manifests. New tenants need obstandby 0.5.0 or later.\n',
} as const;

function conversion(key: string, text: string): Conversion {
  const decisions = new WeakMap<ObjectStore, Promise<boolean>>();
  const decide: Conversion = async (store, scope) => {
    if ((await unlessCold(store.get(key), null)) !== undefined) return true;
    if (scope === 'inherit') return false;
    if (scope === 'new' && (await store.list(tenantsPrefix, { max: 1 })).length > 0) return false;
    await store.put(key, Buffer.from(text));
    return true;
  };
  return async (store, scope) => {
    if (scope === null) return false;
    const deciding = decisions.get(store) ?? decide(store, scope);
    decisions.set(store, deciding);
    // Only a conversion is final.
    if (!(await deciding.catch(() => false))) decisions.delete(store);
    return deciding;
  };
}

/** Whether small segments are stored inside their manifests, which halves the writes. */
export const inlinesLog: Conversion = conversion(inlineLogKey, flagTexts.inlineLog);

/** Whether new chains are prunable (`chain/pruning-core.ts`). */
export const prunesManifests: Conversion = conversion(pruneManifestsKey, flagTexts.pruneManifests);
