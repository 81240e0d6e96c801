/** Lists all keys with a prefix, however many requests that takes. */
import type { ObjectStore } from '../../platform/object-store.ts';
import { listedKeysMaxDefault } from '../limits.ts';

export async function* listPages(store: ObjectStore, prefix: string): AsyncGenerator<readonly string[]> {
  for (let after = ''; ; ) {
    const page = await store.list(prefix, { after, max: listedKeysMaxDefault });
    yield page;
    if (page.length < listedKeysMaxDefault) return;
    after = page.at(-1) ?? '';
  }
}

export async function listAll(store: ObjectStore, prefix: string): Promise<string[]> {
  const keys: string[] = [];
  for await (const page of listPages(store, prefix)) keys.push(...page);
  return keys;
}
