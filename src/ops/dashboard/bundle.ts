/** Bundles `src/dashboard`, during the build or in a checkout. An installed package has no esbuild. */
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, stop } from 'esbuild';

/** The contents by file name. */
export async function bundlePage(): Promise<Map<string, Uint8Array>> {
  try {
    const { outputFiles } = await build({
      absWorkingDir: fileURLToPath(new URL('../../../src/dashboard/', import.meta.url)),
      entryPoints: ['index.html', 'icon.svg', 'main.tsx', 'style.css'],
      loader: { '.html': 'copy', '.svg': 'copy' },
      outdir: 'out',
      bundle: true,
      format: 'esm',
      target: 'es2022',
      minify: true,
      write: false,
    });
    return new Map(outputFiles.map(({ path, contents }) => [basename(path), contents]));
  } finally {
    await stop();
  }
}
