import { expect, it } from 'vitest';
import { encodeProtoField } from '../../../src/foreign/containers/replace-fields.ts';
import { PROTOBUF_PREFIX } from '../../../src/foreign/kubernetes/decode-object.ts';
import { formatItemAsYaml } from '../../../src/foreign/kubernetes/state-yaml.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';

it('escapes the name of an unknown kind', () => {
  const value = concatBytes([PROTOBUF_PREFIX, encodeProtoField(1, encodeProtoField(2, encodeUtf8('\x1b[2J')))]);
  expect(formatItemAsYaml({ key: 'a', value }, new SecretMasker(true), false).warning).toContain('the kind .[2J');
});
