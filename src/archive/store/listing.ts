/** Lists all keys with a prefix, however many requests that takes. */
import type { ObjectStore } from '../../platform/object-store.ts';
import { listedKeysMaxDefault } from '../limits.ts';

export async function* listPages(
  store: ObjectStore,
  prefix: string,
  from = '',
): AsyncGenerator<readonly string[]> {
  for (let after = from; ;) {
    const page = await store.list(prefix, { after, max: listedKeysMaxDefault });
    yield page;
    if (page.length < listedKeysMaxDefault) return;
    after = page.at(-1) ?? '';
  }
}

/** The rest of the names of the folders that begin with `prefix`. A large folder costs only one request. */
export async function listFolders(store: ObjectStore, prefix: string): Promise<string[]> {
  const max = listedKeysMaxDefault;
  const names = new Set<string>();
  for (let after = ''; ;) {
    const keys = await store.list(prefix, { after, max });
    for (const key of keys)
      if (key.includes('/', prefix.length))
        names.add(key.slice(prefix.length, key.indexOf('/', prefix.length)));
    const last = keys.at(-1);
    if (last === undefined || keys.length < max) return [...names];
    const afterFolder = `${prefix}${last.slice(prefix.length).replace(/\/.*/, '/zzzz')}`;
    after = afterFolder > last ? afterFolder : last;
  }
}

export async function listAll(store: ObjectStore, prefix: string, after = ''): Promise<string[]> {
  const keys: string[] = [];
  for await (const page of listPages(store, prefix, after)) keys.push(...page);
  return keys;
}
