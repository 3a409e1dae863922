// The crawler's queries, to a node on loopback that loses one, restarts, and then refuses.
import assert from 'node:assert/strict'
import test from 'node:test'
import { showEndpoint } from '../../src/addresses.ts'
import { encode } from '../../src/bencode.ts'
import { dictionaryOf } from '../../src/mainline/krpc.ts'
import { walkMainline } from '../../src/mainline/walk.ts'
import { listenUdp } from '../../src/udp.ts'

test('a lost query is repeated, and neither a new id nor an error passes for a table or for silence', async (t) => {
  const id = Buffer.alloc(20, 1)
  let reply: object = { r: { id }, y: 'r' }
  let queries = 0
  const socket = await listenUdp(
    { ip: '127.0.0.1', port: 0 },
    (packet, { address: ip, port }) => {
      if (++queries > 1)
        socket.send(encode({ ...reply, t: dictionaryOf(packet)?.get('t') as Uint8Array }), { ip, port })
    },
    assert.ifError
  )
  t.after(() => socket.close())
  const address = showEndpoint(socket.local)
  await using walker = await walkMainline(address)
  const link = await walker.open(address, { requests: 0, timeouts: 0 }, t.signal)
  assert.ok('id' in link)
  assert.equal(link.id, id.toString('hex'))
  reply = { r: { id: Buffer.alloc(20, 2) }, y: 'r' }
  assert.partialDeepStrictEqual(await link.nearest(id), { outcome: 'OTHER_ID' })
  reply = { e: [202, 'busy'], y: 'e' }
  assert.deepEqual(await link.nearest(id), { outcome: 'BAD_ANSWER' })
})
