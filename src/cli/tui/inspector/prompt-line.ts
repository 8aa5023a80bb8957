import type { Key } from '../screen/keys.ts';
import { type Line, line, span } from '../screen/line.ts';
import { textWidth } from '../screen/width.ts';
import type { InspectorState, Prompt } from './inspector-state.ts';

const SIGNS: Readonly<Record<Prompt['type'], string>> = { index: ':', offset: '@', search: '/', filter: '&' };

/** So many lines are remembered. */
const TYPED_MAX = 100;

/** The line that the user is typing. If it is too long, the part before the cursor has the room. */
export function promptLine({ type, text, at = text.length }: Prompt, columns: number): Line {
  const before = Array.from(`${SIGNS[type]}${text.slice(0, at)}`);
  let isCut = false;
  while (textWidth(before.join('')) > columns - 2) isCut = before.shift() !== undefined;
  return [
    ...(isCut ? line('…', 'dim') : []),
    span(before.join(''), 'bold'),
    span('▏'),
    span(text.slice(at), 'bold'),
  ];
}

/** The prompt after a key that edits it, as in a shell. */
export function edited(prompt: Prompt, key: Key, typed: InspectorState['typed']): Prompt {
  const { text, at = text.length } = prompt;
  const [before, after] = [text.slice(0, at), text.slice(at)];
  const [left, right] = [(Array.from(before).at(-1) ?? '').length, (Array.from(after)[0] ?? '').length];
  const wrote = (start: string, end: string): Prompt => ({
    type: prompt.type,
    text: start + end,
    at: start.length,
  });
  switch (key.type === 'text' ? 'text' : (key.control ?? key.type)) {
    case 'text':
      return key.type === 'text' ? wrote(before + key.character, after) : prompt;
    case 'backspace':
    case 'H':
      return wrote(before.slice(0, at - left), after);
    case 'delete':
    case 'D':
      return wrote(before, after.slice(right));
    case 'U':
      return wrote('', after);
    case 'K':
      return wrote(before, '');
    case 'W':
      return wrote(before.replace(/\S+\s*$/, ''), after);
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
      return recalled(prompt, 1, typed);
    case 'down':
    case 'N':
      return recalled(prompt, -1, typed);
    default:
      return prompt;
  }
}

/** Shows what was typed before. A search can become a filter, and the other way round. */
function recalled(prompt: Prompt, steps: 1 | -1, typed: InspectorState['typed']): Prompt {
  const { type, back = { steps: 0, text: prompt.text } } = prompt;
  const isPattern = (each: Prompt['type']) => each === 'search' || each === 'filter';
  const past = typed.filter((each) => each.type === type || (isPattern(type) && isPattern(each.type)));
  const to = Math.max(0, Math.min(back.steps + steps, past.length));
  return { type, text: past[to - 1]?.text ?? back.text, back: { steps: to, text: back.text } };
}

/** What was typed, with another line in front. */
export function remembered(typed: InspectorState['typed'], { type, text }: Prompt): InspectorState['typed'] {
  if (text === '') return typed;
  const others = typed.filter((each) => each.text !== text || each.type !== type);
  return [{ type, text }, ...others].slice(0, TYPED_MAX);
}
