// The line editor of the inspector's prompt, with shell-style keys and an input history.

import type { Key } from '../screen/keys.ts';
import { type Line, line, span } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';
import type { InspectorState, Prompt } from './inspector-state.ts';

const PROMPT_SYMBOLS: Readonly<Record<Prompt['type'], string>> = {
  index: ':',
  offset: '@',
  search: '/',
  filter: '&',
};

const HISTORY_LINES_MAX = 100;

/** Renders the prompt. If it is too long, its start is truncated so that the cursor stays visible. */
export function renderPrompt({ type, text, at = text.length }: Prompt, columns: number): Line {
  const before = Array.from(`${PROMPT_SYMBOLS[type]}${text.slice(0, at)}`);
  let isTruncated = false;
  while (measureText(before.join('')) > columns - 2) isTruncated = before.shift() !== undefined;
  return [
    ...(isTruncated ? line('…', 'dim') : []),
    span(before.join(''), 'bold'),
    span('▏'),
    span(text.slice(at), 'bold'),
  ];
}

/** Applies an editing key to the prompt, with the key bindings of a shell. */
export function editPrompt(prompt: Prompt, key: Key, history: InspectorState['typed']): Prompt {
  const { text, at = text.length } = prompt;
  const [before, after] = [text.slice(0, at), text.slice(at)];
  const [left, right] = [(Array.from(before).at(-1) ?? '').length, (Array.from(after)[0] ?? '').length];
  const withText = (start: string, end: string): Prompt => ({
    type: prompt.type,
    text: start + end,
    at: start.length,
  });
  switch (key.type === 'text' ? 'text' : (key.control ?? key.type)) {
    case 'text':
      return key.type === 'text' ? withText(before + key.character, after) : prompt;
    case 'backspace':
    case 'H':
      return withText(before.slice(0, at - left), after);
    case 'delete':
    case 'D':
      return withText(before, after.slice(right));
    case 'U':
      return withText('', after);
    case 'K':
      return withText(before, '');
    case 'W':
      return withText(before.replace(/\S+\s*$/, ''), after);
    case 'left':
    case 'B':
      return { ...prompt, at: at - left };
    case 'right':
    case 'F':
      return { ...prompt, at: at + right };
    case 'home':
    case 'A':
      return { ...prompt, at: 0 };
    case 'end':
    case 'E':
      return { ...prompt, at: text.length };
    case 'up':
    case 'P':
      return browseHistory(prompt, 1, history);
    case 'down':
    case 'N':
      return browseHistory(prompt, -1, history);
    default:
      return prompt;
  }
}

/** Moves one step back or forward in the input history. Searches and filters share their history. */
function browseHistory(prompt: Prompt, steps: 1 | -1, history: InspectorState['typed']): Prompt {
  const { type, back = { steps: 0, text: prompt.text } } = prompt;
  const isPattern = (each: Prompt['type']) => each === 'search' || each === 'filter';
  const past = history.filter((each) => each.type === type || (isPattern(type) && isPattern(each.type)));
  const to = Math.max(0, Math.min(back.steps + steps, past.length));
  return { type, text: past[to - 1]?.text ?? back.text, back: { steps: to, text: back.text } };
}

/** Returns the history with the prompt's text in front, without duplicates. */
export function addToPromptHistory(
  history: InspectorState['typed'],
  { type, text }: Prompt,
): InspectorState['typed'] {
  if (text === '') return history;
  const others = history.filter((each) => each.text !== text || each.type !== type);
  return [{ type, text }, ...others].slice(0, HISTORY_LINES_MAX);
}
