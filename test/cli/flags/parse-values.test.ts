import { describe, expect, it } from 'vitest';
import { parseHosts, parseWholeNumber } from '../../../src/cli/flags/parse-values.ts';
import {
  parseHostPort,
  parseMemberUrl,
  parseNodeUrl,
  parseNodeUrls,
  parsePeers,
  requireNodeId,
} from '../../../src/client/addresses.ts';
import { MEMBERS_MAX } from '../../../src/lib/limits.ts';

const refused = { code: 'usage', message: expect.stringMatching(/\.$/) };

describe('a value on the command line', () => {
  it('that is a whole number must be within its limits', () => {
    expect(parseWholeNumber('5', { min: 1, max: 5 })).toBe(5);
    for (const text of ['0', '6', '-1', '1.5', '1e0', '', ' 1', '0x1', '99999999999999999999']) {
      expect(() => parseWholeNumber(text, { min: 1, max: 5 }), text).toThrow(expect.objectContaining(refused));
    }
  });

  it('that is an id must be a uint64, and is kept exactly', () => {
    for (const text of ['1', '13529762455909600464', '18446744073709551615']) expect(requireNodeId(text)).toBe(text);
    for (const text of ['0', '01', '-1', '18446744073709551616', 'node1', '']) {
      expect(() => requireNodeId(text), text).toThrow(expect.objectContaining(refused));
    }
  });

  it('that is an address to listen on has a host and a port', () => {
    expect(parseHostPort('127.0.0.1:7600')).toEqual({ host: '127.0.0.1', port: 7600 });
    expect(parseHostPort('[::1]:80')).toEqual({ host: '::1', port: 80 });
    expect(parseHostPort('localhost:0')).toEqual({ host: 'localhost', port: 0 });
    for (const text of ['7600', ':7600', 'host', 'host:', 'host:65536', '::1:80', 'http://host:80', 'a b:80']) {
      expect(() => parseHostPort(text), text).toThrow(expect.objectContaining(refused));
    }
  });

  it('that is the address of a node is a plain http URL', () => {
    expect(parseNodeUrl('http://127.0.0.1:7600')).toBe('http://127.0.0.1:7600');
    expect(parseNodeUrl('http://node1.example:7600/')).toBe('http://node1.example:7600');
    expect(parseNodeUrl('node1:7600')).toBe('http://node1:7600');
    expect(parseNodeUrl('[::1]:7600')).toBe('http://[::1]:7600');
    expect(parseNodeUrls('http://a:1, http://b:2,http://a:1/')).toEqual(['http://a:1', 'http://b:2']);
    for (const text of [
      'ftp://a:1',
      'a b:1',
      'a:1/path',
      'http://',
      'http://a:1/path',
      'http://a:1?q',
      'http://u:p@a:1',
      '',
    ]) {
      expect(() => parseNodeUrl(text), text).toThrow(expect.objectContaining(refused));
    }
  });

  it('that is an address is not read as another one', () => {
    for (const text of ['7600', ':7600', 'http://7600', '7600/']) {
      expect(() => parseNodeUrl(text), text).toThrow(
        `Expected the address of a node, such as 127.0.0.1:7600, not "${text}".`,
      );
    }
    expect(() => parseHostPort('7601')).toThrow('such as 127.0.0.1:7601, not "7601".');
    for (const parse of [parseNodeUrl, parseHostPort])
      expect(() => parse('010.000.000.009:7600')).toThrow('Use 10.0.0.9 if they are decimal.');
    for (const text of ['node1\nnode2:7600', '"node1":7600', 'node1;node2:7600'])
      expect(() => parseNodeUrl(text), text).toThrow(expect.objectContaining(refused));
    // As `$(cat FILE)` gives it for a file of Windows.
    expect(parseNodeUrl('\uFEFFnode1:7600\r')).toBe('http://node1:7600');
    expect(parseHostPort('127.0.0.1:7600\r')).toEqual({ host: '127.0.0.1', port: 7600 });
    expect(parseNodeUrl('127.1:7600')).toBe('http://127.0.0.1:7600');
    expect(parseNodeUrl('node1')).toBe('http://node1');
  });

  it.each([
    ['[::1]', 'http://[::1]'],
    ['HTTP://Node1:7600/', 'http://node1:7600'],
    ['b\u00fccher.example:7600', 'http://xn--bcher-kva.example:7600'],
    ['node1:7600\u200b', 'http://node1:7600'],
    ['\u202anode1:7600', 'http://node1:7600'],
    ['node\u20131:7600', 'http://node-1:7600'],
    ['a:1 b:2', 'http://a:1 http://b:2'],
    ['a:1,\n b:2,', 'http://a:1 http://b:2'],
  ])('that is an address can be written as %j', (text, urls) => {
    expect(parseNodeUrls(text).join(' ')).toBe(urls);
  });

  it.each([
    ['::1', 'such as [::1]:7600, not "::1"'],
    ['::1:7600', 'such as [::1]:7600, not "::1:7600"'],
    ['10.0.1:7600', '"10.0.1" is not a complete IP address.'],
    ['node1:', 'not "node1:"'],
    ['http://node1:/', 'not "http://node1:/"'],
    ['7600:7601', '"7600" is not a complete IP address.'],
    ['*:7600', 'not "*:7600"'],
    ['\\\\node1:7600', 'not "'],
    ['user:password@node1:7600', 'not "user'],
    ['node1 7600', 'such as 127.0.0.1:7600, not "7600"'],
    [',', 'not ","'],
  ])('that is no address is refused: %j', (text, cause) => {
    expect(() => parseNodeUrls(text)).toThrow(cause);
  });

  it('that names peers must be complete: an empty one is a variable without a value', () => {
    expect(parsePeers('1=a:1 2=b:2')).toHaveLength(2);
    expect(() => parsePeers('1=a:1,,2=b:2')).toThrow('not ""');
  });

  it('that names the hosts of a certificate can have their URLs', () => {
    expect(parseHosts('https://host-a:7600, host-b,host-a,*.example.com,node_1')).toEqual([
      'host-a',
      'host-b',
      '*.example.com',
      'node_1',
    ]);
    expect(parseHosts('10.0.0.1:7600,::1,[fe80::1]:7600')).toEqual(['10.0.0.1', '::1', 'fe80::1']);
    for (const text of ['', 'host-a,', 'host-a host-b', '7600', '10.0.0.0/24', 'https://'])
      expect(() => parseHosts(text), text).toThrow('such as node1.example.com, not "');
  });

  it('that is the address of a member cannot be a wildcard', () => {
    expect(parseMemberUrl('http://127.0.0.1:7600')).toBe('http://127.0.0.1:7600');
    for (const host of ['0.0.0.0', '0', '000.0.0.0', '0x0', '[::]', '[::0]', '[0:0::0]', '[::ffff:0.0.0.0]']) {
      expect(() => parseMemberUrl(`http://${host}:7600`), host).toThrow(expect.objectContaining(refused));
      expect(() => parsePeers(`1=http://a:1,2=http://${host}:7600`), host).toThrow(expect.objectContaining(refused));
      // A client may connect to it.
      expect(parseNodeUrl(`http://${host}:7600`)).toMatch(/^http:/);
    }
  });

  it('that names peers is sorted by their ids', () => {
    expect(parsePeers('18446744073709551615=http://b:2,9=http://a:1')).toEqual([
      { id: '9', url: 'http://a:1' },
      { id: '18446744073709551615', url: 'http://b:2' },
    ]);
    const many = Array.from({ length: MEMBERS_MAX + 1 }, (_, at) => `${at + 1}=http://a:${at + 1}`).join(',');
    for (const text of ['', '1', '=http://a:1', '1=', '1=http://a:1,1=http://b:2', '1=http://a:1,2=http://a:1', many]) {
      expect(() => parsePeers(text), text).toThrow(expect.objectContaining(refused));
    }
  });
});

it.each([
  ['http://::1:7601/', 'such as [::1]:7601,'],
  ['fd00::12', 'such as [fd00::12]:7600,'],
  ['https://2001:db8:0:0:0:0:0:5:25000', 'such as [2001:db8:0:0:0:0:0:5]:25000,'],
  [':::7601', 'such as [::]:7601,'],
  ['[fe80::1%lo]:7600', 'an IPv6 zone (%lo)'],
  ['http://fe80::1%eth0:7600', 'an IPv6 zone (%eth0)'],
])('the mistake in the IPv6 address %s is named', (text, cause) => {
  expect(() => parseHostPort(text)).toThrow(cause);
  expect(() => parseNodeUrls(text)).toThrow(cause);
});
