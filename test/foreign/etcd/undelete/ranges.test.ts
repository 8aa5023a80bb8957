import { expect, it } from 'vitest';
import { mayOverlap } from '../../../../src/foreign/etcd/undelete/ranges.ts';
import type { BinaryKey } from '../../../../src/inspect/model/binary-key.ts';

it.each([
  ['example.com/', 'widget/w widgets widgets.example.com/w crd/widgets.example.com ns/a', 'widgets.other.com/w'],
  ['example.com/widgets', 'widget/w widget/a/w crd/widgets.example.com', 'gadget/w crd/gadgets.example.com'],
  ['example.com/widgets/a/', 'widget/w crd/widgets.example.com', 'widget/b/w cm/widgets.example.com'],
  ['example', 'widget/w widgets.example.com/w', 'widgets.other.com/w'],
  ['configmaps', 'cm/a configmaps ns/a', 'deployment/api typo/x'],
  ['secrets', 'secret/a stores.secrets.example.com/a', 'cm/a'],
  ['services', 'svc/a ep/a', 'cm/a'],
  ['services/', 'svc/a ep/a', 'cm/a'],
  ['services/specs', 'svc/a svc/a/a', 'ep/a'],
  ['ingress', 'ing/a ingressclass/a', 'cm/a'],
  ['minions', 'node/a', 'cm/a'],
  ['clusterroles/we', 'clusterrole/web', 'role/web'],
  ['', 'cm/a widget/w', '/other/a'],
])('knows which names the prefix /registry/%s can hold', (path, held, others) => {
  const key = `/registry/${path}` as BinaryKey;
  const end = (key.slice(0, -1) + String.fromCharCode(key.charCodeAt(key.length - 1) + 1)) as BinaryKey;
  for (const namespace of [undefined, 'a']) {
    const isHeld = (name: string) => mayOverlap({ key, end }, { names: [name], namespace }, ['/registry']);
    expect(`${held} ${others}`.split(' ').filter(isHeld)).toEqual(held.split(' '));
  }
});
