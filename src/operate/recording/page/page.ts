import { createHash } from 'node:crypto';
import { buildPageAssets } from './page-assets.ts';
import type { PageData } from './page-data.ts';

/** Renders a recording as one self-contained HTML file that needs no network. */
export function renderRecordingPage(data: PageData): string {
  // Escape `<`, the only character that could close the script element.
  const json = JSON.stringify(data).replaceAll('<', '\\u003c');
  const { script, style } = buildPageAssets();
  const policy = `default-src 'none'; style-src ${computeCspHash(style)}; script-src ${computeCspHash(script)}`;
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width">
<title>Recording of a Raft cluster</title>
<style>${style}</style>
<header><h1></h1><p id="about"></p></header>
<main>
  <section id="stage">
    <div id="timeline">
      <div id="names"></div>
      <div id="track" role="slider" tabindex="0" aria-label="Time" aria-valuemin="0" aria-valuemax="${Math.round(data.spanMs / 1_000)}">
        <div id="lanes"></div><div id="writes"></div><div id="ticks"></div><div id="cursor"></div>
      </div>
    </div>
    <ul id="legend"></ul>
    <p id="note">Each election starts a new term. Terms without a leader are not shown.</p>
    <div id="controls"><button id="play" type="button">Play</button><select id="speed" aria-label="Speed"></select><span id="now"></span></div>
    <p id="remark"></p>
    <div id="picture">
      <div id="circle"></div>
      <div id="logs"><h2>Log replication</h2><ul></ul><p>Each bar shows the end of a log. Committed entries are filled.</p></div>
    </div>
  </section>
  <section id="story"><h2>What happened</h2><ol></ol></section>
</main>
<noscript>This page needs JavaScript.</noscript>
<script type="application/json" id="data">${json}</script>
<script>${script}</script>
</html>
`;
}

/** Hashes an inline script or style for the Content Security Policy, so that the browser blocks any other. */
function computeCspHash(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}
