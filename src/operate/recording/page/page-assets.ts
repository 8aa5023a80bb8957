// The build replaces this module with its result (scripts/bundle-program.ts), so only a run from source needs esbuild.

import { join } from 'node:path';
import { buildSync } from 'esbuild';

/** Bundles and minifies the sources in `browser`. */
export function buildPageAssets(): { readonly script: string; readonly style: string } {
  return { script: bundle('main.ts'), style: bundle('page.css') };
}

function bundle(name: string): string {
  const { outputFiles } = buildSync({
    entryPoints: [join(import.meta.dirname, 'browser', name)],
    bundle: true,
    minify: true,
    charset: 'utf8',
    // light-dark() is as new as this.
    target: ['chrome123', 'firefox120', 'safari17.5'],
    format: 'iife',
    write: false,
  });
  return outputFiles.map(({ text }) => text.trim()).join('');
}
