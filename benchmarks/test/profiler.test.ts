// Which part of Halley a sampled function belongs to.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partOf } from '../src/network/profiler.ts'

test('a sample belongs to the part whose function was running', () => {
  const of = (url: string, functionName = 'f') => partOf({ functionName, url })
  assert.equal(of('file:///x/packages/dht/replication/src/reads.ts'), 'replication')
  assert.equal(of('file:///x/packages/dht/model/src/wire/reader.ts'), 'encoding of messages and records')
  assert.equal(of('file:///x/packages/dht/model/src/collections/lru-map.ts'), 'versions, keys, values')
  assert.equal(of('file:///x/node_modules/@libp2p/utils/dist/index.js'), 'libp2p')
  assert.equal(of('node:internal/crypto/cipher'), 'encryption')
  assert.equal(of('', 'writeBuffer'), 'writing to sockets')
  assert.equal(of('', 'epollWait'), 'event loop')
  assert.equal(of('', '(idle)'), undefined)
  assert.equal(of('node:inspector', 'post'), undefined)
})
