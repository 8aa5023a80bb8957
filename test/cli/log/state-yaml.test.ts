import { expect, it } from 'vitest';
import { formatItemAsYaml } from '../../../src/cli/log/state-yaml.ts';
import { PROTOBUF_PREFIX } from '../../../src/inspect/etcd/kubernetes/decode-object.ts';
import { SecretMasker } from '../../../src/inspect/log/entry/secrets.ts';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeProtoField } from '../../../src/logfmt/replace-fields.ts';

it('escapes the name of an unknown kind', () => {
  const value = concatBytes([PROTOBUF_PREFIX, encodeProtoField(1, encodeProtoField(2, encodeUtf8('\x1b[2J')))]);
  expect(formatItemAsYaml({ key: 'a', value }, new SecretMasker(true), false).warning).toContain('the kind .[2J');
});
