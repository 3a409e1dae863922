// Fuzzes WebSockets: odd messages in valid frames, and valid messages in odd frames (RFC 6455,
// section 5.2).
import type { Prng } from '@halley/basics'
import { bytes, json, odd, rarelyDamaged } from '../odd.ts'
import type { Prepare } from '../session.ts'
import { endpointOf, Wire } from '../wire.ts'
import { requestBytes, requestTo, tokenFor, upgrade } from './http.ts'

const [FINAL, TEXT, CLOSE, PING] = [0x80, 1, 8, 9]

export const websocket: Prepare = ({ setup }) => ({
  marks: ['200', '400', '404', 'state of a watch', 'close', ...(setup.isGuarded ? ['401'] : [])],
  turns: 16,
  async talk(turn, node) {
    const { random } = turn
    const at = endpointOf(node.http)
    const wire = Wire.to(turn, at, node.ca)
    const opening = upgrade(random)
    wire.write(
      requestBytes(random, {
        ...opening,
        path: '/v1/socket',
        headers: { Host: `${at.host}:${at.port}`, ...opening.headers }
      })
    )
    // Some clients do not wait for the answer.
    const opened = () => wire.readUntil(/^HTTP\/1\.1 101 .*?\r\n\r\n/s)
    const isEager = random.chance(0.2)
    if (!isEager) await opened()
    const send = (message: unknown): void => {
      const text = Buffer.from(json(random, random.chance(0.1) ? odd(random, message) : message))
      wire.write(random.chance(0.95) ? frame(FINAL | TEXT, text) : oddFrames(random, text))
    }
    const token = random.chance(0.85) ? tokenFor(random, node, '') : undefined
    if (token !== undefined) send({ token })
    const requests = 1 + random.below(12)
    for (let id = 0; id < requests; id++) {
      send({ id, ...requestTo(turn, node, 0.95) })
      if (random.chance(0.15)) send({ cancel: random.below(requests) })
    }
    if (isEager) await opened()
    for (let answers = random.below(3 * requests); answers > 0; answers--) {
      const [head = 0, short = 0] = await wire.read(2)
      const long = await wire.read(short === 127 ? 8 : short === 126 ? 2 : 0)
      const payload = await wire.read(
        short < 126 ? short : long.reduce((sum, byte) => sum * 256 + byte, 0)
      )
      if (head === (FINAL | CLOSE)) turn.reached('close')
      if (head !== (FINAL | TEXT)) continue
      const { status, more, body } = JSON.parse(String(payload))
      turn.reached(more ? 'state of a watch' : status === 500 ? body.error.code : String(status))
    }
  }
})

function oddFrames(random: Prng, text: Buffer): Buffer {
  const half = random.below(text.length)
  const frames = random.pick([
    () => [
      frame(TEXT, text.subarray(0, half)),
      frame(FINAL | PING, text.subarray(0, 9)),
      frame(FINAL, text.subarray(half))
    ],
    () => [frame(TEXT, text), ...Array.from({ length: 1_000 }, () => frame(0, Buffer.alloc(0)))],
    () => [frame(random.below(256), text)],
    () => [frame(FINAL | CLOSE, bytes(random, random.below(6))), frame(FINAL | TEXT, text)],
    () => [frame(FINAL | TEXT, bytes(random, 20))],
    () => [frame(FINAL | TEXT, text, random.pick([5_000, 6_000_000, 2 ** 32, 2 ** 63]))],
    () => [Buffer.of(FINAL | TEXT, 2), Buffer.from('{}')]
  ])()
  return rarelyDamaged(random, Buffer.concat(frames))
}

/** A frame whose mask is zero, so that the journal shows its text. */
function frame(first: number, payload: Buffer, length = payload.length): Buffer {
  const size = Buffer.alloc(8)
  size.writeBigUInt64BE(BigInt(length))
  const [short, long] = length < 126 ? [length, 0] : length < 65_536 ? [126, 2] : [127, 8]
  return Buffer.concat([
    Buffer.of(first, 0x80 | short),
    size.subarray(8 - long),
    Buffer.alloc(4),
    payload
  ])
}
