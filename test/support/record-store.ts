/** A store in memory for the objects of the catalogue and the events. */
import type { ObjectStore } from '../../src/platform/object-store.ts';

export function memoryStore() {
  const objects = new Map<string, Uint8Array>();
  const written: number[] = [];
  const store = {
    name: 'memory',
    get: async key => objects.get(key),
    put: async (key, bytes) => void (objects.set(key, bytes) && written.push(bytes.length)),
    delete: async key => void objects.delete(key),
    list: async prefix => [...objects.keys()].filter(key => key.startsWith(prefix)).sort(),
  } as ObjectStore;
  return { store, objects, written, text: () => Buffer.concat([...objects.values()]).toString() };
}
