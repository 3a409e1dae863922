// One message of each type and form, for the tests of the codec.

import type { Member } from '../src/peers/member.ts'
import type { Message } from '../src/peers/message.ts'
import type { Code } from '../src/record/code.ts'
import type { ObjectRecord } from '../src/record/record.ts'
import { withoutSources } from '../src/record/sources.ts'
import { encodeValue } from '../src/values/value.ts'
import type { Extensible } from '../src/wire/fields.ts'
import { restoreRequest } from '../src/wire/operations.ts'
import { dot, record, sourceOf, vector } from './words.ts'

const caller = { id: '12D3KooWNode', address: '10.0.0.1' }
const coordinates = { vector: [12.5, -3, 0.015625], height: 7, error: 0.125 }
const value = encodeValue({ text: 'x' })
const answered = {
  ok: true,
  coordinator: 'A',
  context: vector('a2 b1'),
  usage: { instructions: 16, steps: 900, memory: 4_096 }
} as const

const MEMBER: Member = {
  id: '12D3KooWNode',
  status: 'joined',
  stamp: 3,
  weight: 2,
  zone: 'room-1',
  addresses: ['/ip4/10.0.0.1/tcp/4001/p2p/12D3KooWNode']
}
const LEFT: Member = { id: 'B', status: 'left', stamp: 2 ** 40, weight: 1_000, addresses: [] }

/** A record with one version that has all known tagged fields, and these unknown ones. */
function withTaggedFields(unknown: Extensible = {}): ObjectRecord {
  const plain = record('{a1} a1=x!get.timer')
  const timer = {
    name: 'a',
    due: 9,
    on: 'primary',
    every: 500,
    failures: 2,
    scheduled: 5,
    given: true
  } as const
  const removed = { fields: [{ name: '#n', hadValue: true }], filter: 'AB' }
  const siblings = plain.siblings.map((sibling) => ({
    ...sibling,
    ...unknown,
    code: { ...(sibling.code as Code), isDeployed: true as const, removed, ...unknown },
    timers: [{ ...timer, ...unknown }]
  }))
  return { ...plain, siblings }
}

const UNKNOWN = { unknownFields: '640107' }

export const MESSAGES: readonly (readonly [string, Message])[] = [
  ['a write with tagged fields', { type: 'write', id: 1, key: 'k', record: withTaggedFields() }],
  [
    'a write of a later release',
    { type: 'write', id: 1, key: 'k', record: withTaggedFields(UNKNOWN) }
  ],
  [
    'a get of a later release',
    {
      type: 'request',
      id: 1,
      request: { op: 'get', key: 'k', ...UNKNOWN },
      caller: { ...caller, ...UNKNOWN }
    }
  ],
  [
    'a get from somewhere',
    { type: 'request', id: 1, request: { op: 'get', key: 'k' }, caller: { ...caller, coordinates } }
  ],
  ['a get', { type: 'request', id: 1, request: { op: 'get', key: 'k' }, caller }],
  [
    'a get with a payload',
    { type: 'request', id: 2, request: { op: 'get', key: 'k', payload: value }, caller }
  ],
  [
    'a pinned get',
    { type: 'request', id: 2, request: { op: 'get', key: 'k', pin: 'ab'.repeat(32) }, caller }
  ],
  [
    'a pinned put',
    {
      type: 'request',
      id: 2,
      request: { op: 'put', key: 'k', value, pin: 'ab'.repeat(32) },
      caller
    }
  ],
  [
    'a put over an object that is there',
    { type: 'request', id: 2, request: { op: 'put', key: 'k', value, update: true }, caller }
  ],
  [
    'a put where nothing may be',
    {
      ...{ type: 'request', id: 2, caller },
      request: { op: 'put', key: 'k', value, pin: 'ab'.repeat(32), conditions: { noneMatch: '*' } }
    }
  ],
  [
    'a put over an object as the client saw it',
    {
      ...{ type: 'request', id: 2, caller },
      request: {
        op: 'put',
        key: 'k',
        value,
        conditions: { match: [vector('a2 b1'), vector('a3')], noneMatch: [] }
      }
    }
  ],
  [
    'a delete of what is there',
    {
      ...{ type: 'request', id: 2, caller },
      request: { op: 'delete', key: 'k', payload: value, conditions: { match: '*' } }
    }
  ],
  [
    'a put of versions from an export',
    {
      ...{ type: 'request', id: 2, caller },
      request: restoreRequest('k', record('{a2} a1=x a2=y'), { noneMatch: '*' })
    }
  ],
  [
    'a get for a watcher',
    { type: 'request', id: 2, request: { op: 'get', key: 'k', watching: true }, caller }
  ],
  [
    'a checked get',
    { type: 'request', id: 2, request: { op: 'get', key: 'k' }, via: 'checked', caller }
  ],
  [
    'an answer from the coordinator’s own copy',
    {
      ...{ type: 'response', id: 6 },
      response: { ...answered, op: 'get', replies: [{ value, dot: dot('a2') }], alone: true }
    }
  ],
  [
    'a question for the source',
    { type: 'request', id: 2, request: { op: 'get', key: 'k', source: true }, caller }
  ],
  [
    'a put with everything',
    {
      type: 'request',
      id: 3,
      request: {
        op: 'put',
        key: 'schlüssel',
        code: sourceOf('get.update'),
        value,
        context: vector('a1'),
        quorum: { n: 5, r: 3, w: 3 },
        expiresAt: 1_900_000_000_000
      },
      caller: { id: 'A' }
    }
  ],
  [
    'a get of a handler, from a replica alone',
    {
      ...{ type: 'request', id: 2, request: { op: 'get', key: 'k', alone: true } },
      caller: { id: 'A', object: 'k', depth: 8 }
    }
  ],
  [
    'a read of an instance',
    {
      ...{ type: 'request', id: 2, request: { op: 'get', key: 'k', watching: true, read: true } },
      caller: { id: 'A', object: 'Reader/a' }
    }
  ],
  [
    'a get that a home hands over',
    {
      ...{ type: 'request', id: 2, request: { op: 'get', key: 'k' }, caller: { id: 'A' } },
      knows: { context: vector('a1 b2'), siblings: [{ dot: dot('b2') }] }
    }
  ],
  [
    'a get that can be answered later',
    {
      ...{ type: 'request', id: 2, request: { op: 'get', key: 'k' } },
      caller: { id: 'A', capability: `${'0'.repeat(32)}.A` }
    }
  ],
  [
    'a get of a user',
    {
      ...{ type: 'request', id: 2, request: { op: 'get', key: 'k' } },
      caller: { id: 'A', proof: 'x.y.z' }
    }
  ],
  [
    'a get of a user who has signed in',
    {
      ...{ type: 'request', id: 2, request: { op: 'get', key: 'k' } },
      caller: { id: 'A', login: { user: 'issuer#ann', claims: encodeValue({ sub: 'ann' }) } }
    }
  ],
  [
    'a put of signed code',
    {
      ...{ type: 'request', id: 3 },
      ...{
        request: { op: 'put', key: 'k', code: sourceOf('get'), signature: 'x'.repeat(130) },
        caller
      }
    }
  ],
  [
    'what a get found that says nothing yet',
    {
      ...{ type: 'response', id: 6 },
      response: { ...answered, op: 'get', replies: [{ value, dot: dot('a2'), silent: true }] }
    }
  ],
  [
    'what a get found among siblings',
    {
      ...{ type: 'response', id: 6 },
      response: {
        ...answered,
        op: 'get',
        replies: [
          { value, dot: dot('a2'), yields: true },
          { value, dot: dot('b1'), isPartial: true }
        ]
      }
    }
  ],
  [
    'that a signature is nobody’s',
    { type: 'response', id: 8, response: { ...answered, op: 'put', dots: [], signed: false } }
  ],
  [
    'a deploy',
    {
      ...{ type: 'request', id: 3, caller },
      request: { op: 'put', key: 'k', code: sourceOf('get'), conditions: {}, over: 'deploy' }
    }
  ],
  [
    'a value that is set where nothing may be',
    {
      ...{ type: 'request', id: 3, caller },
      request: { op: 'put', key: 'k', value, conditions: { noneMatch: '*' }, over: 'set' }
    }
  ],
  [
    'what an object answered to a put, and what is there now',
    {
      ...{ type: 'response', id: 8 },
      response: {
        ...{
          ...answered,
          op: 'put',
          dots: [dot('a2')],
          signed: true,
          value,
          code: 'ab'.repeat(32)
        },
        concurrent: [dot('a2'), dot('b1')]
      }
    }
  ],
  ['a reply', { type: 'reply', id: 5, key: 'k', capability: `${'0'.repeat(32)}.A`, data: value }],
  [
    'a delete',
    { type: 'request', id: 4, request: { op: 'delete', key: 'k', context: vector('b1') }, caller }
  ],
  [
    'a delete with an argument',
    { type: 'request', id: 4, request: { op: 'delete', key: 'k', payload: value }, caller }
  ],
  ['an inspection', { type: 'request', id: 5, request: { op: 'inspect', key: 'k' }, caller }],
  [
    'what a get found',
    {
      type: 'response',
      id: 6,
      response: { ...answered, op: 'get', replies: [{ value, dot: dot('a2') }] }
    }
  ],
  [
    'that a get found nothing',
    { type: 'response', id: 7, response: { ...answered, op: 'get', replies: [] } }
  ],
  [
    'what a put wrote',
    { type: 'response', id: 8, response: { ...answered, op: 'put', dots: [dot('a2')] } }
  ],
  [
    'what a delete wrote',
    { type: 'response', id: 9, response: { ...answered, op: 'delete', dots: [] } }
  ],
  [
    'what an inspection found',
    {
      type: 'response',
      id: 10,
      response: {
        ...answered,
        op: 'inspect',
        versions: [
          { dot: dot('b1'), kind: 'tombstone', handlers: [], stateBytes: 0, writtenAt: 7 },
          {
            dot: dot('a2'),
            kind: 'value',
            codeHash: 'ab'.repeat(32),
            owner: 'A',
            handlers: ['onGet'],
            stateBytes: 12,
            writtenAt: 8,
            expiresAt: 9
          }
        ],
        replicas: [
          { node: 'A', role: 'home', versions: [dot('a2'), dot('b1')] },
          { node: 'D', role: 'fallback' }
        ],
        quorum: { n: 3, r: 2, w: 2 },
        spent: {
          cpuMicros: { spent: 70, allowed: 500_000, penalty: 2, waitMs: 0 },
          bytes: { spent: 9, allowed: 10, penalty: 1, waitMs: 40 },
          ownerCpuMicros: { spent: 8, allowed: 9, penalty: 1, waitMs: 0 },
          ownerBytes: { spent: 0, allowed: 9, penalty: 2, waitMs: 3 },
          operations: { left: 3, allowed: 20 },
          ownerOperations: { left: 9, allowed: 2_000 },
          storage: { objectBytes: 300, ownerBytes: 4_000, allowed: 10_000 }
        }
      }
    }
  ],
  [
    'a failure with its counts',
    {
      type: 'response',
      id: 11,
      response: {
        ok: false,
        failure: { code: 'READ_QUORUM_UNMET', message: 'too few', details: { need: 2, why: 'x' } }
      }
    }
  ],
  ['a question for leave', { type: 'confirm', id: 19, request: 3 }],
  ['leave', { type: 'confirmed', id: 19 }],
  ['a read', { type: 'read', id: 12, key: 'k' }],
  [
    'a read by a node that has a copy',
    {
      type: 'read',
      id: 12,
      key: 'k',
      knows: {
        context: record('{a2 b1} a2=x').context,
        siblings: [{ dot: record('{a2} a2=x').siblings[0]!.dot }]
      }
    }
  ],
  ['a read for the history', { type: 'read', id: 12, key: 'k', brief: true }],
  ['a history', { type: 'history', id: 12, history: { context: {}, siblings: [] } }],
  ['that a copy is the same', { type: 'same', id: 12 }],
  ['a record', { type: 'record', id: 13, record: record('{a2 b1} a2=x!get/3.2.2 b1=†') }],
  [
    'the record of a full node',
    { type: 'record', id: 13, record: record('{a1} a1=x'), full: true }
  ],
  [
    'the record of an early home',
    { type: 'record', id: 13, record: record('{a1} a1=x'), early: true }
  ],
  ['an empty record', { type: 'record', id: 14, record: record('{} ') }],
  ['a write', { type: 'write', id: 15, key: 'k', record: record('{a1} a1=x@500') }],
  [
    'a write with a hint',
    { type: 'write', id: 16, key: 'k', record: record('{a1} a1=x'), hint: 'C' }
  ],
  ['that a copy is stored', { type: 'stored', id: 17 }],
  [
    'that a copy is not',
    { type: 'failed', id: 18, failure: { code: 'STORAGE_FAILED', message: 'the disk is full' } }
  ],
  ['a ping', { type: 'ping', id: 0 }],
  ['a pong', { type: 'pong', id: Number.MAX_SAFE_INTEGER }],
  ['a pong with coordinates', { type: 'pong', id: 1, coordinates }],
  ['a pong with the time', { type: 'pong', id: 2 ** 40, coordinates, wall: 1_900_000_000_000 }],
  ['gossip', { type: 'gossip', id: 20, partitions: 4_096, digest: new Uint8Array(512).fill(7) }],
  [
    'what gossip is answered',
    {
      type: 'gossiped',
      id: 20,
      partitions: 16,
      digest: new Uint8Array(512),
      members: [MEMBER, LEFT]
    }
  ],
  [
    'that there is nothing new',
    { type: 'gossiped', id: 20, partitions: 1, digest: new Uint8Array(512), members: [] }
  ],
  [
    'a comparison',
    { type: 'compare', id: 22, n: 3, regions: [1, 0b1_0110], sums: new Uint8Array(24).fill(9) }
  ],
  [
    'sums of a node that fetches',
    { type: 'sums', id: 22, parts: [new Uint8Array(12)], fetches: true }
  ],
  [
    'listing with sizes',
    {
      type: 'listing',
      id: 24,
      keys: ['k', 'ä'],
      digests: new Uint8Array(16),
      more: false,
      sizes: [5, 70_000]
    }
  ],
  ['sums', { type: 'sums', id: 22, parts: [new Uint8Array(0), new Uint8Array(192).fill(3)] }],
  ['a question for a list', { type: 'list', id: 23, n: 20, regions: [2 ** 21 - 1] }],
  ['a question for the rest of a list', { type: 'list', id: 24, n: 1, regions: [1], after: 'k' }],
  [
    'a listing',
    { type: 'listing', id: 24, keys: ['k', 'ä'], digests: new Uint8Array(16).fill(5), more: true }
  ],
  ['a question for versions', { type: 'versions', id: 25, n: 3, key: 'k' }],
  [
    'versions',
    {
      type: 'known',
      id: 25,
      home: true,
      since: 1_900_000_000_000,
      context: vector('a2 b1'),
      dots: [dot('a2')]
    }
  ],
  [
    'a proposal to end copies',
    {
      type: 'end',
      id: 25,
      n: 3,
      step: 'purge',
      isAgreed: false,
      keys: ['k', 'ä'],
      digests: new Uint8Array(16).fill(5)
    }
  ],
  ['the answer to it', { type: 'ended', id: 25, agrees: [true, false] }],
  ['a read of many keys', { type: 'read-many', id: 25, keys: ['k', 'ä'] }],
  ['their copies', { type: 'records', id: 25, records: [{ context: {}, siblings: [] }] }],
  [
    'a batch of imports',
    {
      type: 'import-many',
      id: 25,
      quorum: { n: 3, r: 2, w: 2 },
      copies: [{ key: 'k', record: { context: {}, siblings: [] } }]
    }
  ],
  [
    'their results',
    {
      type: 'imported',
      id: 25,
      results: [
        { dot: { actor: 'a'.repeat(16), counter: 1 } },
        {},
        { failure: { code: 'BUSY', message: 'later' } }
      ]
    }
  ],
  ['a search for free keys', { type: 'probe-many', id: 25, keys: ['k', 'ä'] }],
  [
    'a write of many copies',
    {
      type: 'write-many',
      id: 25,
      copies: [
        { key: 'k', record: { context: {}, siblings: [] } },
        { key: 'ä', hint: 'B', record: { context: {}, siblings: [] } }
      ]
    }
  ],
  ['the answer to either', { type: 'flags', id: 25, flags: [true, false] }],
  ['a lock', { type: 'lock', id: 26, key: 'k' }],
  ['the end of a lock', { type: 'unlock', id: 26, key: 'k' }],
  ['a lease', { type: 'lease', id: 26, key: 'k', forMs: 1_800_000, bytes: 2_048 }],
  [
    'a lease of somebody who has a copy',
    { type: 'leased', id: 26, digest: new Uint8Array(8).fill(7) }
  ],
  ['a lease of somebody who has none', { type: 'leased', id: 26, digest: new Uint8Array(0) }],
  ['a watch', { type: 'watch', id: 28, key: 'k', forMs: 15_000 }],
  ['what there is', { type: 'present', id: 28, key: 'k', context: vector('a2 b1'), versions: 2 }],
  [
    'what there is for a while',
    {
      type: 'present',
      id: 28,
      key: 'k',
      context: vector('a2'),
      versions: 1,
      expiresAt: 1_900_000_000_000
    }
  ],
  [
    'what there is, with the copy',
    {
      type: 'present',
      id: 28,
      key: 'k',
      context: vector('a2'),
      versions: 1,
      expiresAt: 1_900_000_000_000,
      record: record('{a2} a2=x')
    }
  ],
  ['the name of a request', { type: 'traced', id: 27, request: 'order-7' }],
  ['a fetch of a source', { type: 'fetch', id: 0, hash: 'ab'.repeat(32) }],
  ['a source', { type: 'source', id: 0, hash: 'ab'.repeat(32), source: 'export default {}' }],
  ['a source that is gone', { type: 'source', id: 0, hash: 'ab'.repeat(32) }],
  [
    'a write without its source',
    { type: 'write', id: 29, key: 'k', record: withoutSources(record('{a1} a1=x!get'), () => true) }
  ],
  [
    'an inquiry about a class',
    { type: 'inquiry', id: 28, body: new TextEncoder().encode('{"name":"a"}') }
  ],
  ['a refused inquiry', { type: 'report', id: 28, body: new TextEncoder().encode('null') }],
  ['a revision of the catalog', { type: 'catalog', id: 0, revision: 2 ** 47 }],
  [
    'the call of a method',
    {
      type: 'request',
      id: 28,
      caller: { id: 'a' },
      request: {
        op: 'get',
        key: 'seats/1',
        instance: { mode: 'call-existing', version: 3, hash: 'ab'.repeat(32) }
      }
    }
  ],
  ['members', { type: 'members', id: 21, partitions: 65_536, members: [MEMBER] }]
]
