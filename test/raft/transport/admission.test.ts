import { expect, it } from 'vitest';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { type AdmissionContext, decideAdmission } from '../../../src/raft/transport/admission.ts';
import { helloOf } from './hellos.ts';

const OWN = helloOf('1');

/** What node 1 thinks of node 2, a member of the initial configuration that it has met before. */
function verdict(change: Parameters<typeof helloOf>[1], view: Partial<AdmissionContext> = {}): string {
  const admission = decideAdmission(helloOf('2', change), {
    selfHello: OWN,
    clusterLevel: 0,
    member: { id: nodeId('2'), url: 'http://two', incarnation: null },
    remembered: helloOf('2'),
    processAtAddress: undefined,
    isFromLeader: false,
    isResponse: false,
    ...view,
  });
  return admission.type === 'refused' ? admission.problem : admission.type;
}

it('a member is admitted as long as its process is the same, whatever it has on disk', () => {
  expect(verdict({})).toBe('admitted');
  expect(verdict({ term: term(0), lastIndex: logIndex(0) })).toBe('admitted');
});

it('a program that does not know the level of the cluster is refused, and one that names none knows 0', () => {
  expect(verdict({ levelMax: 1 }, { clusterLevel: 1 })).toBe('admitted');
  expect(verdict({ levelMax: 2 }, { clusterLevel: 1 })).toBe('admitted');
  expect(verdict({ levelMax: 1 }, { clusterLevel: 2 })).toBe('foreign');
  expect(verdict({}, { clusterLevel: 1 })).toBe('foreign');
});

it.each([
  [undefined, undefined, 'foreign'],
  [undefined, 4, 'foreign'],
  ['0.9.0', 4, 'foreign'],
  ['0.14.9', 5, 'foreign'],
  ['0.15.0', 6, 'admitted'],
  ['0.100.0-rc.1', 4, 'admitted'],
  ['1.0.0', 5, 'admitted'],
])('version %s with level %s is %s, as a request and as a response', (version, levelMax, expected) => {
  for (const isResponse of [false, true]) expect(verdict({ version, levelMax }, { isResponse })).toBe(expected);
});

it('a process that was started on newer data is admitted, unless another one answers at its address', () => {
  const restarted = { startCount: 2, run: 'new' };
  expect(verdict(restarted)).toBe('unclear');
  expect(verdict(restarted, { processAtAddress: 'it' })).toBe('admitted');
  expect(verdict(restarted, { processAtAddress: 'another process' })).toBe('outdated');
});

it('a process that was started on an older copy of its data is not admitted', () => {
  const view = { processAtAddress: 'it' } as const;
  expect(verdict({ startCount: 1, run: 'new' }, view)).toBe('outdated');
  expect(verdict({ startCount: 2, run: 'new', term: term(0) }, view)).toBe('outdated');
  expect(verdict({ startCount: 2, run: 'new', lastIndex: logIndex(9) }, view)).toBe('outdated');
});

it('a member with another data directory is not admitted, unless it leads and answers at its address', () => {
  const wiped = { incarnation: 'new', run: 'new' };
  expect(verdict(wiped)).toBe('replaced');
  expect(verdict(wiped, { processAtAddress: 'it' })).toBe('replaced');
  expect(verdict(wiped, { isFromLeader: true })).toBe('unclear');
  expect(verdict(wiped, { isFromLeader: true, processAtAddress: 'it' })).toBe('admitted');
  expect(verdict(wiped, { isFromLeader: true, processAtAddress: 'another process' })).toBe('replaced');
});

it('a node that has rejoined in a change that was missed may ask, but its answers are not those of the old member', () => {
  const rejoined = { incarnation: 'new', run: 'new', memberAt: logIndex(OWN.commitIndex + 1) };
  expect(verdict(rejoined)).toBe('unclear');
  expect(verdict(rejoined, { processAtAddress: 'it' })).toBe('admitted');
  expect(verdict(rejoined, { processAtAddress: 'it', isResponse: true })).toBe('unclear');
  expect(verdict(rejoined, { processAtAddress: 'another process' })).toBe('replaced');
});

it('a node that was a member before the present one is refused', () => {
  const former = { incarnation: 'old', run: 'new', memberAt: OWN.commitIndex };
  expect(verdict(former, { processAtAddress: 'it' })).toBe('replaced');
});

it('the configuration counts for more than what was remembered', () => {
  const member = { id: nodeId('2'), url: 'http://two', incarnation: 'new' };
  expect(verdict({ incarnation: 'new', run: 'new', lastIndex: logIndex(0) }, { member, processAtAddress: 'it' })).toBe(
    'admitted',
  );
  expect(verdict({}, { member })).toBe('replaced');
});

it('a node that is not a member is admitted if it answers at its address: this configuration may be old', () => {
  const view = { member: undefined, remembered: undefined };
  expect(verdict({}, view)).toBe('unclear');
  expect(verdict({}, { ...view, processAtAddress: 'it' })).toBe('admitted');
  expect(verdict({}, { ...view, processAtAddress: 'another process' })).toBe('stranger');
});

it('nodes that cannot work together are told apart', () => {
  expect(verdict({ clusterId: 'cluster-b' })).toBe('foreign');
  expect(verdict({ format: 2 })).toBe('foreign');
  expect(verdict({ machine: 'echo' })).toBe('foreign');
  expect(verdict({ id: nodeId('1') })).toBe('twin');
});
