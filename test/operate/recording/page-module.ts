import { join } from 'node:path';
import { build } from 'esbuild';

const PAGE = join(import.meta.dirname, '../../../src/operate/recording/page');

export const PAGE_MODULE = join(PAGE, 'page-module.ts');

/** The text of the module with the script and the style of the page. */
export async function pageModuleText(): Promise<string> {
  const [script, style] = await Promise.all(['main.ts', 'page.css'].map(bundled));
  return [
    '/** The sources in `browser`, bundled. Written by `npx tsx scripts/recording-page.ts`. */',
    `export const SCRIPT =\n  ${literal(script)};`,
    '',
    `export const STYLE =\n  ${literal(style)};`,
    '',
  ].join('\n');
}

async function bundled(name: string): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [join(PAGE, 'browser', name)],
    bundle: true,
    minify: true,
    charset: 'utf8',
    // light-dark() is as new as this.
    target: ['chrome123', 'firefox120', 'safari17.5'],
    format: 'iife',
    write: false,
  });
  return outputFiles[0]?.text.trim() ?? '';
}

function literal(text = ''): string {
  return `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'").replaceAll('\n', '\\n')}'`;
}
