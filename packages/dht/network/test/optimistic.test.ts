// Tests optimistic protocol selection: the dialler sends its first data right behind the proposal
// of a protocol, without waiting for the "echo" by which the peer accepts it.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { until } from '../../../../test/support/wait.ts'
import { acceptance, Proposing, proposing } from '../src/libp2p/optimistic.ts'
import { HALLEY_PROTOCOL } from '../src/protocol.ts'
import { startHost } from './world.ts'

/** As the specification of multistream-select gives it. */
const HEADER = '\x13/multistream/1.0.0\n'
const ECHO = `${HEADER}\x07/noise\n`

/** A connection that has proposed Noise. `receive` plays the peer's bytes. */
function dialled() {
  const [raw] = multiaddrConnectionPair({ delay: 0 })
  new Proposing(raw, '/noise')
  const receive = (text: string) => (raw as unknown as Proposing).onData(Buffer.from(text))
  return { raw, receive, accepted: acceptance(raw)! }
}

async function textOf(stream: AsyncIterable<{ subarray(): Uint8Array }>): Promise<string> {
  return Buffer.concat(await Array.fromAsync(stream, (chunk) => chunk.subarray())).toString()
}

it('the reader gets what follows the echo, wherever the bytes are cut', async () => {
  const bytes = `${ECHO}data`
  for (let cut = 0; cut < bytes.length; cut++) {
    const { raw, receive, accepted } = dialled()
    receive(bytes.slice(0, cut))
    receive(bytes.slice(cut))
    ;(raw as unknown as Proposing).onRemoteCloseWrite()
    await accepted
    assert.equal(await textOf(raw), 'data')
  }
})

it('a refusal, another service and an early end abort the stream', async () => {
  for (const answer of [`${HEADER}\x03na\n`, 'HTTP/1.1 400']) {
    const { raw, receive, accepted } = dialled()
    receive(answer)
    await assert.rejects(accepted, { name: 'UnsupportedProtocolError' })
    assert.equal(raw.status, 'aborted')
  }
  const { raw, receive, accepted } = dialled()
  receive(HEADER)
  ;(raw as unknown as Proposing).onRemoteCloseWrite()
  await assert.rejects(accepted, /hung up/)
  assert.equal(raw.status, 'aborted')
})

it('only the end that selects the encryption proposes it', async () => {
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 })
  const { protect } = proposing('/noise')
  assert.equal(await protect(inbound), inbound)
  for (const options of [{ initiator: false }, { skipEncryption: true }])
    assert.equal(await protect(outbound, options as object), outbound)
  assert.ok((await protect(outbound)) instanceof Proposing)
})

it('a stream that ends before its echo arrives whole, and a program’s protocols are selected in full', async (t) => {
  const [near, far] = [await startHost(t), await startHost(t)]
  let text: string | undefined
  await far.handle(HALLEY_PROTOCOL, async (stream) => {
    text = await textOf(stream)
  })
  await far.handle('/program/1.0.0', (stream) => stream.close())
  const connection = await near.dial(far.getMultiaddrs())
  await until(() => far.getConnections().length > 0)
  const stream = await connection.newStream(HALLEY_PROTOCOL, { negotiateFully: false })
  stream.send(Buffer.from('data'))
  await stream.close()
  await acceptance(stream)!
  assert.equal(await until(() => text, undefined, 20_000), 'data')
  assert.equal(
    acceptance(await connection.newStream('/program/1.0.0', { negotiateFully: false })),
    undefined
  )
})
