import { expect, it } from 'vitest';
import { compareSurfaces, readRecordedSurface, type Surface } from './surface.ts';

type Place = readonly [part: keyof Surface, ...keys: string[]];

it.for<readonly [Place, string]>([
  [['commands', 'kv:put'], 'raft kv put is missing'],
  [['commands', 'command', 'args', '0'], 'raft command INPUT is missing'],
  [['commands', 'kv:put', 'flags', 'timeout'], 'raft kv put --timeout is missing'],
  [['errors', '0'], 'there is no error `usage` 400 2'],
  [['types', 'createClient'], 'createClient is missing'],
  [['types', 'createClient(0).timeoutMs'], 'createClient(0).timeoutMs is missing'],
  [['usage', 'kv get b', 'json', 'value'], 'raft kv get b --json has no key value'],
  [['http', 'GET /raft/status', 'json', 'members[].url'], 'GET /raft/status has no key members[].url'],
  [['http', 'GET /metrics', 'metrics', '0'], 'there is no metric raft_is_leader gauge'],
])('%j is missed if it is gone, and not if it is new', ([place, sentence]) => {
  const whole = readRecordedSurface();
  expect(compareSurfaces(whole, without(place))).toEqual([sentence]);
  expect(compareSurfaces(without(place), whole)).toEqual([]);
});

it.for<readonly [Place, unknown, string]>([
  [['commands', 'kv:put', 'flags', 'timeout', 'default'], '9', 'raft kv put --timeout has the default 9, not 5'],
  [['commands', 'kv:put', 'flags', 'timeout', 'required'], true, 'raft kv put --timeout is now required'],
  [['types', 'createClient(0).timeoutMs', 'isOptional'], false, 'createClient(0).timeoutMs is now required'],
  [['types', 'createClient(0).timeoutMs', 'types'], ['string'], 'createClient(0).timeoutMs cannot be number'],
  [['usage', 'kv get missing', 'exitCode'], 1, 'raft kv get missing ends with 1, not 3'],
  [['usage', 'kv get b', 'json', 'index'], ['string'], 'raft kv get b --json has string at index, not number'],
  [['http', 'GET /livez', 'status'], 204, 'GET /livez has status 204, not 200'],
])('%j cannot become %j', ([place, value, sentence]) => {
  expect(compareSurfaces(readRecordedSurface(), changed(place, value))).toEqual([sentence]);
});

/** The recorded surface with another value at a place. */
function changed(place: Place, value: unknown): Surface {
  const surface = readRecordedSurface();
  Reflect.set(around(surface, place), place.at(-1) ?? '', value);
  return surface;
}

function without(place: Place): Surface {
  const surface = readRecordedSurface();
  const list = around(surface, place);
  if (Array.isArray(list)) list.splice(Number(place.at(-1)), 1);
  else Reflect.deleteProperty(list, place.at(-1) ?? '');
  return surface;
}

function around(surface: Surface, place: Place): object {
  return place.slice(0, -1).reduce<object>((at, key) => Reflect.get(at, key), surface);
}
