import { type Finding, names } from '../finding.ts';
import { isRunning, type Observation, type ObservedNode } from '../observation.ts';

/** Nodes whose state differs, although they have applied the same commands. */
export function differentStates({ nodes }: Observation): readonly Finding[] {
  const differences = nodes
    .filter(isRunning)
    .flatMap(({ id, report }) =>
      report.stats.differences.map((difference) => ({ ...difference, ids: [id, difference.id] })),
    );
  if (differences.length === 0) return [];
  const countOf = ({ id }: ObservedNode): number =>
    new Set(differences.filter(({ ids }) => ids.includes(id)).flatMap(({ ids }) => ids)).size;
  // The odd one differs from all others, which are equal.
  const most = Math.max(...nodes.map(countOf));
  const odd = nodes.filter((node) => countOf(node) === most);
  const first = Math.max(...differences.map(({ after }) => after)) + 1;
  const last = Math.min(...differences.map(({ through }) => through));
  const [node] = odd;
  const isClear = node !== undefined && odd.length === 1;
  const who = isClear
    ? `The state of ${names(odd)} differs from that of the others`
    : `The states of ${names(odd)} differ`;
  const message = `${who}: a command between entries ${first} and ${last} had a different effect.`;
  const look = {
    local: `log dump ${node?.name} --from ${first} --to ${last}   # shows these commands`,
    else: `raft log dump DIR --from ${first} --to ${last}   # shows these commands`,
  };
  const copy = {
    local: `node rejoin ${node?.name}   # copies the log again`,
    else: `raft node rejoin --data-dir DIR   # on the machine of ${node?.name}; copies the log again`,
  };
  return [{ code: 'states-differ', nodes: odd, message, next: isClear ? [look, copy] : [look] }];
}
