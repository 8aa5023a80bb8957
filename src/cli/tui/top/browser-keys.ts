// The keys of the browser. It shows no node, so no key falls through to those that stop or kill one.

import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { getKeyName, type Key } from '../screen/keys.ts';
import { scrollBy } from '../screen/page-view.ts';
import { buildBrowserPage } from './browser-page.ts';
import { BROWSER_SORTS, type BrowserLevel, type BrowserQuery } from './browser-state.ts';
import { explainNoStore, type TopState } from './top-state.ts';

export function openBrowser(state: TopState, query: BrowserQuery): TopState {
  const { browser: level, filter, page } = state;
  const browser = { query, ...(level && { parent: { level, filter, top: page?.top ?? 0 } }) };
  return { ...state, browser, page: { type: 'browser', top: 0 }, filter: '', isPaused: false };
}

export function handleBrowserKey(state: TopState, level: BrowserLevel, key: Key, overview: ClusterOverview): TopState {
  const { query, parent } = level;
  const name = getKeyName(key);
  if (name === 'escape' && state.filter !== '') return { ...state, filter: '' };
  if (['q', 'escape', 'backspace', 'left'].includes(name))
    return {
      ...state,
      browser: parent?.level,
      filter: parent?.filter ?? '',
      page: parent && { type: 'browser', top: parent.top },
    };
  if (explainNoStore(state, overview)) return state;
  const { selected, viewport } = buildBrowserPage(state, level, overview);
  const held = { ...state, browser: { ...level, selectedId: selected?.id ?? level.selectedId } };
  switch (name) {
    case 'enter':
    case 'right': {
      if (selected === undefined && state.filter !== '')
        return openBrowser(state, { ...query, name: query.name + state.filter });
      if (selected === undefined || query.type !== 'keys') return state;
      return selected.target ? openBrowser(held, selected.target) : showRestHint(state);
    }
    case 'i': {
      const target = selected ? selected.target : query;
      if (target === undefined) return showRestHint(state);
      const literal = JSON.stringify(target.name);
      const isPrefix = target.type === 'keys' || (target.type === 'locks' && selected === undefined);
      const logFilter = isPrefix ? `key.startsWith(${literal})` : `key == ${literal}`;
      return { ...held, exitReason: 'inspect', logTarget: 'end', logFilter };
    }
    case '/':
      return query.type === 'value' ? state : { ...state, isTypingFilter: true, filter: '' };
    case 's': {
      if (query.type !== 'keys') return state;
      const browserSort = BROWSER_SORTS[BROWSER_SORTS.indexOf(state.browserSort) + 1] ?? 'size';
      return { ...state, browserSort, browser: { ...level, selectedId: undefined } };
    }
    case 'r':
      return { ...state, browser: { ...level, query: { ...query }, result: undefined } };
    default: {
      const { rows, position, top, height, length } = viewport;
      if (query.type === 'value')
        return { ...state, page: { type: 'browser', top: scrollBy(key, top, length - height, height) ?? top } };
      const row = rows[scrollBy(key, position, length - 1, height) ?? -1];
      // The page scrolls from `top` as far as the selected row requires.
      return row ? { ...state, browser: { ...level, selectedId: row.id }, page: { type: 'browser', top } } : state;
    }
  }
}

function showRestHint(state: TopState): TopState {
  return {
    ...state,
    message: { text: 'To find one of these, press / and type the start of its name.', isFailure: false },
  };
}
