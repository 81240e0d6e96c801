/** The source tree as the house tests see it: files, their imports, and the layer each belongs to. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../', import.meta.url));

/** Files below `folder` (relative to the root) with the ending, as paths relative to the root. */
export function filesBelow(folder: string, ending = '.ts'): string[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile() && entry.name.replace(/\.tsx$/, '.ts').endsWith(ending))
    .map(entry => relative(root, join(entry.parentPath, entry.name)))
    .sort();
}

export const readSource = (path: string): string => readFileSync(join(root, path), 'utf8');

/** The static and dynamic imports and the re-exports in a source text. */
function importsOf(source: string): { specifier: string; isTypeOnly: boolean }[] {
  const pattern =
    /(?:^|\n)\s*(?:import|export)\s(type\s)?[^;'"]*?from\s*['"]([^'"]+)['"]|(?:^|\n)\s*import\s*['"]([^'"]+)['"]|import\(\s*['"]([^'"]+)['"]\s*\)/g;
  return [...source.matchAll(pattern)].map(match => ({
    specifier: match[2] ?? match[3] ?? match[4] ?? '',
    isTypeOnly: match[1] !== undefined,
  }));
}

export interface LayerEdge {
  readonly from: string;
  readonly to: string;
  readonly file: string;
  /** `import type`: loads nothing at run time. */
  readonly isTypeOnly: boolean;
}

const layerOf = (path: string): string | undefined => /^src\/([^/]+)\//.exec(path)?.[1];

/** Imports that cross from one folder of `src` to another. */
export function layerEdges(files: readonly { path: string; source: string }[]): LayerEdge[] {
  const edges: LayerEdge[] = [];
  for (const { path, source } of files) {
    const from = layerOf(path);
    if (from === undefined) continue;
    for (const { specifier, isTypeOnly } of importsOf(source)) {
      if (!specifier.startsWith('.')) continue;
      const to = layerOf(relative(root, resolve(root, dirname(path), specifier)));
      if (to !== undefined && to !== from) edges.push({ from, to, file: path, isTypeOnly });
    }
  }
  return edges;
}

/** A shortest chain of imports that leads from a file back to itself, or null. Imports of types count. */
export function importCircle(start: string, read = readSource): string[] | null {
  const chains = new Map([[start, [start]]]);
  for (const [path, chain] of chains)
    for (const { specifier } of importsOf(read(path))) {
      if (!specifier.startsWith('.')) continue;
      const next = join(dirname(path), specifier);
      if (next === start) return chain;
      if (!chains.has(next)) chains.set(next, [...chain, next]);
    }
  return null;
}
