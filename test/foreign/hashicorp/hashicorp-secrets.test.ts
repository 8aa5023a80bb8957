import { expect, it } from 'vitest';
import { ChunkAssembler } from '../../../src/foreign/hashicorp/chunk-assembler.ts';
import { ConsulReplay } from '../../../src/foreign/hashicorp/consul/replay.ts';
import { maskHashicorpSecrets } from '../../../src/foreign/hashicorp/secrets.ts';
import { isSecretValue } from '../../../src/inspect/model/secret-values.ts';
import { decodeUtf8, EMPTY_BYTES, encodeUtf8 } from '../../../src/lib/bytes.ts';

it('the messages of Consul for peerings, which are in Protocol Buffers, are masked as a whole', () => {
  // PeeringWriteRequest: secrets = 2, generate_token = 2, establishment_secret = 1.
  const data = Buffer.concat([Buffer.of(35, 0x12, 10, 0x12, 8, 0x0a, 6), encodeUtf8('hidden')]);
  const log = { index: 1n, term: 1n, type: 0, data, extensions: EMPTY_BYTES, timeMs: undefined };
  const { command, foreign } = maskHashicorpSecrets(
    new ChunkAssembler().toLogEntry(log, { offset: 0, recordBytes: 1 }),
  );
  expect(decodeUtf8(command)).toBe('#(masked)');
  expect(foreign?.payload.description).toBe('set peering: 12 bytes');
});

it('masks the value of a Consul key that is named like a built-in field', () => {
  const text = (value: string) => Buffer.concat([Buffer.of(0xa0 + value.length), encodeUtf8(value)]);
  const entry = [Buffer.of(0x82), ...['Key', 'DbPassword', 'Value', 'hunter2'].map(text)];
  // A KVSRequest (type 2) in MessagePack.
  const data = Buffer.concat([Buffer.of(2, 0x82), ...['Op', 'set', 'DirEnt'].map(text), ...entry]);
  const log = { index: 1n, term: 1n, type: 0, data, extensions: EMPTY_BYTES, timeMs: undefined };
  const { command } = maskHashicorpSecrets(new ChunkAssembler().toLogEntry(log, { offset: 0, recordBytes: 1 }));
  expect(decodeUtf8(command)).toMatch(/DbPassword.*\(masked\)$/s);
});

it.each([
  ['DbPassword', true],
  ['DbHost', false],
])("the key %s in Consul's replayed state is secret: %s", (key, isSecret) => {
  const replay = new ConsulReplay({ isComplete: true, needsValue: () => true });
  replay.restore({ type: 2, fields: new Map(Object.entries({ Key: encodeUtf8(key), Value: encodeUtf8('hunter2') })) });
  expect([...replay.listItems()]).toMatchObject([{ key, isSecret }]);
});

it.each([
  ['app/db_password', 'hunter2', true],
  ['DB_PWD', 'hunter2', true],
  ['x-vault-token', 'hunter2', true],
  ['db', 'postgres://admin:hunter2@db/app', true],
  ['config', 'user = a\npassword = hunter2', true],
  ['config', '{"apiKey":"hunter2"}', true],
  ['config/db', 'postgres://db/app', false],
  ['bypass', 'on', false],
  ['NomadTokenID', 'dc8c2b9f', false],
  ['Rules', 'key_prefix "secret/" { policy = "read" }', false],
])('%s = %j', (name, value, isSecret) => {
  expect(isSecretValue(encodeUtf8(value), '.DirEnt.Value', name)).toBe(isSecret);
});

/** Encodes short strings, lists and maps in MessagePack. */
function encodeMsgpack(value: string | object): Uint8Array {
  if (typeof value === 'string') return Buffer.concat([Buffer.of(0xd9, value.length), encodeUtf8(value)]);
  const [type, items] = Array.isArray(value) ? [0x90, value] : [0x80, Object.entries(value).flat()];
  return Buffer.concat([Buffer.of(type + Object.keys(value).length), ...items.map(encodeMsgpack)]);
}

it.each([
  [{ Job: { SidecarTask: { Config: { args: ['hunter2'] } } } }, true],
  [{ Job: { SidecarTask: { Config: { image: 'hunter2' } } } }, false],
  [{ Job: { Tasks: [{ Actions: [{ Args: ['-p', 'hunter2'] }] }] } }, true],
  [{ Job: { Artifacts: [{ GetterSource: 'git::ssh://host/repo?sshkey=hunter2' }] } }, true],
  [{ Service: { Meta: { ApiKey: 'hunter2' } } }, true],
  [{ Service: { Meta: { TOKEN_ID: 'hunter2' } } }, true],
  [{ Check: { ScriptArgs: ['check', '--password', 'hunter2'] } }, true],
  [{ Root: { SigningKeyID: 'hunter2' } }, false],
])('masks %j: %s', (fields, isMasked) => {
  const data = Buffer.concat([Buffer.of(0), encodeMsgpack(fields)]);
  const log = { index: 1n, term: 1n, type: 0, data, extensions: EMPTY_BYTES, timeMs: undefined };
  const { command } = maskHashicorpSecrets(new ChunkAssembler().toLogEntry(log, { offset: 0, recordBytes: 1 }));
  expect(decodeUtf8(command).includes('hunter2')).toBe(!isMasked);
});
