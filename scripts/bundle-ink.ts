// Makes Ink load and draw faster in the bundle, because the first frame of a full-screen view has to wait for it.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';

const PATCHES: readonly (readonly [file: RegExp, before: string | RegExp, after: string])[] = [
  // The views need only `renderToString`. Ink's own terminal handling and its hooks bring a dozen packages.
  [/[\\/]ink[\\/]build[\\/]index\.js$/, /^export .* from '\.\/(render\.js|hooks\/.*)';$/gm, ''],
  [
    /[\\/]ink[\\/]build[\\/]renderer\.js$/,
    "import Output from './output.js';",
    `import { Output } from ${JSON.stringify(join(import.meta.dirname, 'ink-output.ts'))};`,
  ],
  // Yoga would decode its WebAssembly with `fetch`, which first loads Node's whole HTTP client.
  [
    /[\\/]yoga-wasm-base64-esm\.js$/,
    /H="data:application\/octet-stream;base64,([^"]+)";/,
    'H="yoga.wasm";w=Buffer.from("$1","base64");',
  ],
  // The first `Intl.Segmenter` of a process loads Unicode tables, which most screens never need.
  [
    /[\\/]slice-ansi[\\/]tokenize-ansi\.js$/,
    /const GRAPHEME_SEGMENTER = (new Intl\.Segmenter\(.*\));/,
    'let graphemes; const GRAPHEME_SEGMENTER = { segment: (text) => (graphemes ??= $1).segment(text) };',
  ],
];

/** Replaces `string-width`, whose patterns are slow to compile, with the measure that the views cut their lines by. */
const STRING_WIDTH = `
  import { stripVTControlCharacters } from 'node:util';
  import { measureText } from './text-width.ts';
  export default (text) => measureText(text.length === 1 ? text : stripVTControlCharacters(text));`;

export const fasterInk: Plugin = {
  name: 'faster-ink',
  setup({ onLoad, onResolve }) {
    for (const [filter, before, after] of PATCHES)
      onLoad({ filter }, ({ path }) => {
        const original = readFileSync(path, 'utf8');
        const contents = original.replace(before, after);
        if (contents === original) throw new Error(`${path} has changed: see scripts/bundle-ink.ts`);
        return { contents };
      });
    onResolve({ filter: /^string-width$/ }, ({ path, importer }) =>
      /[\\/]node_modules[\\/](ink|cli-truncate)[\\/]/.test(importer) ? { path, namespace: 'faster-ink' } : undefined,
    );
    onLoad({ filter: /./, namespace: 'faster-ink' }, () => ({
      contents: STRING_WIDTH,
      resolveDir: join(import.meta.dirname, '../src/cli/tui/screen'),
    }));
  },
};
