// The line editor of the inspector's prompt, with shell-style keys and an input history.

import type { Key } from '../screen/keys.ts';
import { type Line, line, span } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';
import type { InspectorState, Prompt } from './inspector-state.ts';

type PromptHistory = InspectorState['promptHistory'];

const PROMPT_SYMBOLS: Readonly<Record<Prompt['type'], string>> = { index: ':', offset: '@', search: '/', filter: '&' };

const HISTORY_LINES_MAX = 100;

/** Renders the prompt. If it is too long, its start is truncated so that the cursor stays visible. */
export function renderPrompt({ type, text, cursorOffset = text.length }: Prompt, columns: number): Line {
  const charsBeforeCursor = Array.from(`${PROMPT_SYMBOLS[type]}${text.slice(0, cursorOffset)}`);
  let isTruncated = false;
  while (measureText(charsBeforeCursor.join('')) > columns - 2) isTruncated = charsBeforeCursor.shift() !== undefined;
  return [
    ...(isTruncated ? line('…', 'dim') : []),
    span(charsBeforeCursor.join(''), 'bold'),
    span('▏'),
    span(text.slice(cursorOffset), 'bold'),
  ];
}

export function editPrompt(prompt: Prompt, key: Key, history: PromptHistory): Prompt {
  const { text, cursorOffset = text.length } = prompt;
  const [before, after] = [text.slice(0, cursorOffset), text.slice(cursorOffset)];
  const previousCharLength = (Array.from(before).at(-1) ?? '').length;
  const nextCharLength = (Array.from(after)[0] ?? '').length;
  const withCursorBetween = (start: string, end: string): Prompt => ({
    type: prompt.type,
    text: start + end,
    cursorOffset: start.length,
  });
  if (key.type === 'text') return withCursorBetween(before + key.character, after);
  if (key.type === 'paste') return withCursorBetween(before + key.text, after);
  // A capital letter stands for Ctrl with that letter: `'H'` is Ctrl-H.
  switch (key.ctrlLetter ?? key.type) {
    case 'backspace':
    case 'H':
      return withCursorBetween(before.slice(0, cursorOffset - previousCharLength), after);
    case 'delete':
    case 'D':
      return withCursorBetween(before, after.slice(nextCharLength));
    case 'U':
      return withCursorBetween('', after);
    case 'K':
      return withCursorBetween(before, '');
    case 'W':
      return withCursorBetween(before.replace(/\S+\s*$/, ''), after);
    case 'left':
    case 'B':
      return { ...prompt, cursorOffset: cursorOffset - previousCharLength };
    case 'right':
    case 'F':
      return { ...prompt, cursorOffset: cursorOffset + nextCharLength };
    case 'home':
    case 'A':
      return { ...prompt, cursorOffset: 0 };
    case 'end':
    case 'E':
      return { ...prompt, cursorOffset: text.length };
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

/** Moves to an older (1) or newer (-1) input. Searches and filters share their history. */
function browseHistory(prompt: Prompt, direction: 1 | -1, history: PromptHistory): Prompt {
  const { type, historyPosition = { steps: 0, text: prompt.text } } = prompt;
  const isPattern = (each: Prompt['type']) => each === 'search' || each === 'filter';
  const relevantHistory = history.filter((each) => each.type === type || (isPattern(type) && isPattern(each.type)));
  const stepsBack = Math.max(0, Math.min(historyPosition.steps + direction, relevantHistory.length));
  return {
    type,
    text: relevantHistory[stepsBack - 1]?.text ?? historyPosition.text,
    historyPosition: { steps: stepsBack, text: historyPosition.text },
  };
}

/** Returns the history with the prompt's text in front, without duplicates. */
export function addToPromptHistory(history: PromptHistory, { type, text }: Prompt): PromptHistory {
  if (text === '') return history;
  const others = history.filter((each) => each.text !== text || each.type !== type);
  return [{ type, text }, ...others].slice(0, HISTORY_LINES_MAX);
}
