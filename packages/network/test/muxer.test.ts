// Which window updates the multiplexer holds back, and how it reads the header of a frame.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { StreamStateError } from '@libp2p/interface'
import { heldBackUpdates } from '../src/libp2p/muxer.ts'
import {
  HEADER_BYTES,
  type Header,
  readHeader,
  WINDOW_UPDATE,
  writeHeader
} from '../src/libp2p/yamux-header.ts'

const update = (streamID: number, length: number): Header => ({
  type: WINDOW_UPDATE,
  flag: 0,
  streamID,
  length
})

function holding() {
  const sent: Header[] = []
  return { sent, hold: heldBackUpdates((header) => sent.push(header)) }
}

describe('window updates', () => {
  it('are added up for each stream, and sent when they are large enough', () => {
    const { sent, hold } = holding()
    for (const stream of [7, 7, 7, 9, 9, 9]) hold(update(stream, 10_000))
    assert.deepEqual(sent, [])
    hold(update(7, 2_768))
    assert.deepEqual(sent, [update(7, 32_768)])
    hold(update(9, 5_000_000))
    hold(update(7, 32_767))
    assert.deepEqual(sent, [update(7, 32_768), update(9, 5_030_000)])
  })

  it('are sent, the oldest first, if too many streams have some', () => {
    const { sent, hold } = holding()
    for (let stream = 1; stream <= 16; stream++) hold(update(stream, stream))
    assert.deepEqual(sent, [])
    hold(update(0xfffffffe, 17))
    hold(update(18, 18))
    assert.deepEqual(sent, [update(1, 1), update(2, 2)])
  })

  it('are dropped when the connection has closed, and other errors are not', () => {
    const failing = (error: Error) =>
      heldBackUpdates(() => {
        throw error
      })
    assert.doesNotThrow(() => failing(new StreamStateError('closed'))(update(7, 40_000)))
    assert.throws(() => failing(new TypeError('a bug'))(update(7, 40_000)), /a bug/)
  })
})

describe('the header of a frame', () => {
  it('has the bytes that the specification gives', () => {
    const header = { type: 1, flag: 0x0102, streamID: 0xfffefdfc, length: 0x80000001 }
    const bytes = Uint8Array.of(0, 1, 1, 2, 255, 254, 253, 252, 128, 0, 0, 1)
    assert.deepEqual(writeHeader(header, new Uint8Array(HEADER_BYTES)), bytes)
    assert.deepEqual(readHeader(bytes), header)
  })

  it('is not read from too few bytes, or in another version', () => {
    assert.equal(readHeader(new Uint8Array(HEADER_BYTES - 1)), undefined)
    assert.equal(readHeader(new Uint8Array(HEADER_BYTES).fill(1)), undefined)
  })
})
