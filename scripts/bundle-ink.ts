// Makes Ink load and draw faster in the bundle. Ink treats each cell of each frame as a possible emoji with styles of
// its own, which took three quarters of the time of a frame.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';

/** Text in which each UTF-16 code unit is a character of its own, so that it needs no `Intl.Segmenter`. */
const SIMPLE_TEXT = String.raw`/^[\x1b\x20-\x7e\u2026\u2190-\u2193\u2500-\u25ff\u2605]*$/`;

const PATCHES: readonly (readonly [file: RegExp, before: string | RegExp, after: string])[] = [
  // The views need only `renderToString`. Ink's own terminal handling and its hooks bring a dozen packages.
  [/\/ink\/build\/index\.js$/, /^export .* from '\.\/(render\.js|hooks\/.*)';$/gm, ''],
  // Yoga would decode its WebAssembly with `fetch`, which first loads Node's whole HTTP client.
  [
    /\/yoga-wasm-base64-esm\.js$/,
    /H="data:application\/octet-stream;base64,([^"]+)";/,
    'H="yoga.wasm";w=Buffer.from("$1","base64");',
  ],
  // The first `Intl.Segmenter` of a process loads Unicode tables, which most screens never need.
  [
    /\/slice-ansi\/tokenize-ansi\.js$/,
    /const GRAPHEME_SEGMENTER = (new Intl\.Segmenter\(.*\));/,
    'let graphemes; const GRAPHEME_SEGMENTER = { segment: (text) => (graphemes ??= $1).segment(text) };',
  ],
  [
    /\/ansi-tokenize\/build\/tokenize\.js$/,
    'const segmenter = new Intl.Segmenter(undefined, { granularity: "grapheme" });',
    `let graphemes;
    const segmenter = {
      segment: (text) => ${SIMPLE_TEXT}.test(text)
        ? text.split('').map((segment, index) => ({ segment, index }))
        : (graphemes ??= new Intl.Segmenter()).segment(text),
    };`,
  ],
  // Neighbours in the same style share one list of styles, so that they can be compared by identity.
  [
    /\/ansi-tokenize\/build\/styledChars\.js$/,
    /\.\.\.token,\s+styles: \[\.\.\.codes\],(.*)else \{(\s+ret \+=)/s,
    `type: 'char', value: token.value, fullWidth: token.fullWidth, styles: codes,$1
    else if (chars[i - 1].styles !== char.styles && chars[i - 1].styles.length + char.styles.length > 0) {$2`,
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
      /\/node_modules\/(ink|cli-truncate)\//.test(importer) ? { path, namespace: 'faster-ink' } : undefined,
    );
    onLoad({ filter: /./, namespace: 'faster-ink' }, () => ({
      contents: STRING_WIDTH,
      resolveDir: join(import.meta.dirname, '../src/cli/tui/screen'),
    }));
  },
};
