// Advice: suggested commands, and the sentences and comments around them.

import { parseSuggestion, splitShellWords } from '../../lib/text/suggestion.ts';
import type { ServerFlags } from '../cluster/cluster-flags.ts';
import { renderSuggestions } from '../render-suggestions.ts';
import { span } from '../tui/screen/line.ts';
import { measureText } from '../tui/screen/text-width.ts';
import { type Block, type Output, paint, renderOutput } from './output.ts';
import { hanging, paragraph } from './paragraph.ts';

/** `advice` with the flags of the running command. */
export type Adviser = (text: string) => Output;

/** Commands that `parseSuggestion` leaves alone, and the flags that continue a command. */
const OTHER_COMMAND =
  /^ *(?:sudo|cd|cp|rm|mkdir|chown|chmod|docker|helm|openssl|sed|awk|unset|\(set|--[\w-]+) (?!.*\w[.:]$)/;

const SENTENCE_END = /[\w)"'`%][.?!:,]$/;
/** A capitalized word, or plain words up to a comma. */
const SENTENCE_START = /^ *(?:- )?(?:[A-Z][a-z]*,?|[a-z ]+,) /;
const CONTINUATION = ' \\';

/**
 * Marks one line as advice: see `renderSuggestions`. Pass several lines one by one. What follows a line break may be the
 * user's text, so it stays plain.
 */
export function advice(text: string, flags: ServerFlags = {}): Block {
  return (surface) => {
    if (!surface.isTTY) return renderSuggestions(text, flags);
    const [line = '', ...later] = text.split('\n');
    const suggestion = parseSuggestion(line.trimStart());
    const commandPosition = suggestion && (suggestion.intro === undefined ? 0 : 1);
    const lines = renderSuggestions(line, flags)
      .split('\n')
      .map((each, position) => (position === commandPosition ? commandLine(each) : layOutRemark(each)));
    return renderOutput([lines, later.map((each) => renderSuggestions(each, flags))], surface);
  };
}

/** Breaks a command with backslashes, outside quotes, so that it still pastes as one. A flag keeps its value. */
export function commandLine(command: string): Block {
  return (surface) => {
    const indent = command.slice(0, command.search(/[^ ]|$/));
    const words = splitShellWords(command);
    const isSafe = indent + words.join(' ') === command && !words.some((word) => /^#|<</.test(word));
    if (!isSafe || measureText(command) <= surface.columns) return paint(surface, command, 'command');
    const lines: string[] = [];
    const fits = (line: string) => measureText(line + CONTINUATION) <= surface.columns;
    for (const group of groupFlagsWithValues(words, (each) => fits(`${indent}  ${each}`))) {
      const last = lines.pop();
      if (last === undefined) lines.push(indent + group);
      else if (fits(`${last} ${group}`) || group === '\\') lines.push(`${last} ${group}`);
      else lines.push(last, `${indent}  ${group}`);
    }
    return paint(surface, lines.join(`${CONTINUATION}\n`), 'command');
  };
}

function groupFlagsWithValues(words: readonly string[], fits: (group: string) => boolean): readonly string[] {
  const groups: string[] = [];
  for (const word of words) {
    const last = groups.at(-1) ?? '';
    const isValue = /^--?[\w-]+$/.test(last) && !word.startsWith('-') && fits(`${last} ${word}`);
    groups.push(isValue ? `${groups.pop()} ${word}` : word);
  }
  return groups;
}

/** Wraps a sentence or a comment. Any other line may be a part of a script or a file, and stays as it is. */
function layOutRemark(line: string): Output {
  const [margin = '', mark] = /^ *(?:([#-]) )?/.exec(line) ?? [];
  if (OTHER_COMMAND.test(line)) return commandLine(line);
  if (line.startsWith('Usage: ', margin.length)) return hanging(margin.length + 'Usage: '.length, line);
  const isSentence = SENTENCE_END.test(line);
  if (!isSentence && mark !== '#' && !SENTENCE_START.test(line)) return line;
  // Without a full stop, what follows a colon is something to copy.
  const copied = isSentence ? undefined : /: (.+)/.exec(line)?.[1];
  const block =
    mark === '#' ? hanging(margin, span(line, 'dim')) : mark ? hanging(margin.length, line) : paragraph(line);
  return (surface) => block({ ...surface, phrases: surface.phrases.concat(copied ?? []) });
}
