// Looks for common mistakes in the text of the commands. It cannot see helpers, and a time that is only logged is
// harmless, so it may only warn.

import splitIntoTokens from 'js-tokens';
import type { UntypedDefinition } from './definition.ts';

const RANDOM_ADVICE = 'If that reaches the state or the result, the nodes will differ. Use index, or pass it as input.';

export function describeSuspectCommands({ name, commands }: UntypedDefinition): string[] {
  return Object.entries(commands).flatMap(([key, command]) =>
    listSuspicions(String(command)).map((suspicion) => `The command ${name}.${key} ${suspicion}`),
  );
}

function listSuspicions(source: string): string[] {
  const tokens = [...splitIntoTokens(source)].filter(({ type }) => !/Comment|WhiteSpace|LineTerminator/.test(type));
  const words = tokens.map(({ type, value }) => (/^(IdentifierName|Punctuator)$/.test(type) ? value : type));
  const code = ` ${words.join(' ')} `;
  const state = words[words[1] === '=>' ? 0 : words.indexOf('(') + 1];
  const spreads = code.matchAll(/ (?:=> |return )(?:\( )?(?:\{ \.\.\. (\S+) [,}]|\[ \.\.\. (\S+) ,)/g);
  const isShadowed = code.includes(` ( ${state} => `) || code.includes(` ( ( ${state} `);
  return [
    / new Date (?!\.|\( [^)])/.test(code) &&
      'calls new Date(). If that reaches the state or the result, the nodes will differ. Write new Date(now), with now from the third argument.',
    code.includes(' Math . random ') && `uses Math.random. ${RANDOM_ADVICE}`,
    code.includes(' randomUUID ') && `uses randomUUID. ${RANDOM_ADVICE}`,
    !isShadowed &&
      spreads.some((match) => (match[1] ?? match[2]) === state) &&
      'returns a copy of the state, which is only its result, and is not stored. Make every change in place, as in state.total += n.',
  ].filter((suspicion) => suspicion !== false);
}
