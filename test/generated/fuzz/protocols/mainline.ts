// Fuzzes the Mainline DHT: all queries (BEP 5, 33, 44, 51), and answers to the node's own pings and
// searches.
import { createHash, sign } from 'node:crypto'
import type { Prng } from '@halley/basics'
import { compactOf, type Dictionary, decode, encode } from '@halley/mainline'
import { bytes, fieldsOf, isRecord, odd, oddNumber, rarelyDamaged, textOf } from '../odd.ts'
import type { Prepare, Turn } from '../session.ts'
import { type Endpoint, endpointOf, Udp } from '../wire.ts'
import { PUBLIC_KEY, USER } from './http.ts'
import { infoHash } from './tracker.ts'

const METHODS = [
  'ping',
  'find_node',
  'get_peers',
  'announce_peer',
  'get',
  'put',
  'sample_infohashes'
] as const

export const mainline: Prepare = async (session) => {
  const { place } = session
  const sockets = await Promise.all(
    [0, 1, 2, 3, 4, 5, 6, 7].map((number) => Udp.open(place.hostOf(number)))
  )
  const idOf = (udp: Udp) =>
    createHash('sha1')
      .update(`${sockets.indexOf(udp)}`)
      .digest()
  const compact = ({ host: ip, port }: Endpoint) => compactOf({ ip, port })
  const nodes = Buffer.concat(sockets.flatMap((udp) => [idOf(udp), compact(udp.at)]))
  for (const udp of sockets)
    udp.socket.on('message', (packet, { address: host, port }) => {
      const query = decode(packet) as Dictionary
      if (String(query.get('y')) !== 'q') return
      session.answer('mainline', async (turn) => {
        const { random } = turn
        turn.reached(`asks ${query.get('q')}`)
        const ip = compact({ host: random.pick([host, '203.0.113.9', '203.0.113.9']), port })
        const answer = random.chance(0.9)
          ? { ip, r: { id: idOf(udp), nodes }, y: 'r' }
          : { e: [201, 'no'], y: 'e' }
        const whole = { ...answer, t: query.get('t') }
        // The answer contains addresses, so it is mutated only in a network namespace (place.ts).
        const sent = place.isSealed
          ? rarelyDamaged(random, bencode(random, odd(random, whole)))
          : encode(whole)
        udp.send(turn, sent, { host, port })
      })
    })
  const entry = sockets[0]!.at
  // The fuzzer's members are homes of the swarms, so most requests for a token fail. A socket keeps
  // its last one, as clients do.
  const tokens = new Map<Udp, unknown>()
  return {
    flags: [
      '--bittorrent',
      `${place.host}:0`,
      '--bittorrent-bootstrap',
      `${entry.host}:${entry.port}`
    ],
    marks: [...METHODS, 'item', 'error', 'asks ping', 'asks find_node'],
    turns: 16,
    async talk(turn, node) {
      const { random } = turn
      const udp = random.pick(sockets)
      const first = tokens.has(udp) ? random.pick(['announce_peer', 'put'] as const) : 'get_peers'
      for (const q of [first, ...Array.from({ length: 6 }, () => random.pick(METHODS))] as const) {
        const token = tokens.get(udp)
        const t = bytes(random, 4)
        const a = {
          id: random.chance(0.8) ? idOf(udp) : bytes(random, 20),
          ...argumentsOf(turn, q, token)
        }
        const query = { a, q, ro: random.chance(0.1) ? 1 : undefined, t, y: 'q' }
        const sent = random.chance(0.1)
          ? odd(random, query)
          : { ...query, a: token === undefined || random.chance(0.3) ? a : odd(random, a) }
        udp.send(
          turn,
          rarelyDamaged(random, bencode(random, sent)),
          endpointOf(node.bittorrent?.mainline[0] as string)
        )
        const [packet] = await udp.next(turn, (one) => one.includes(t))
        const values = (decode(packet) as Dictionary).get('r') as Dictionary | undefined
        turn.reached(values === undefined ? 'error' : values.has('v') ? 'item' : q)
        if (values?.has('token')) tokens.set(udp, values.get('token'))
      }
    }
  }
}

function argumentsOf(turn: Turn, method: (typeof METHODS)[number], token: unknown): object {
  const { random } = turn
  const want = random.chance(0.5) ? ['n4', 'n6'] : undefined
  const salt = Buffer.from(`${turn.round % 10}`)
  const flag = () => random.below(2)
  switch (method) {
    case 'ping':
      return {}
    case 'find_node':
    case 'sample_infohashes':
      return { target: bytes(random, 20), want }
    case 'get_peers':
      return { info_hash: infoHash(turn), noseed: flag(), scrape: flag(), want }
    case 'announce_peer':
      return { implied_port: flag(), info_hash: infoHash(turn), port: 6_881, seed: flag(), token }
    case 'get':
      return {
        seq: random.chance(0.3) ? 1 : undefined,
        target: createHash('sha1').update(PUBLIC_KEY).update(salt).digest()
      }
    case 'put': {
      // The odd parts are signed, too. Otherwise they would all fail at the signature.
      const v = bencode(random, odd(random, { list: [1, 'two'], text: 'x' }))
      if (random.chance(0.3)) return { token, v: new Bencoded(v) }
      const seq = random.chance(0.7) ? random.below(100) : oddNumber(random)
      const signed = Buffer.concat([
        Buffer.from(`4:salt1:${salt}3:seq${bencode(random, seq)}1:v`),
        v
      ])
      const cas = random.chance(0.2) ? oddNumber(random) : undefined
      return {
        cas,
        k: PUBLIC_KEY,
        salt,
        seq,
        sig: sign(null, signed, USER),
        token,
        v: new Bencoded(v)
      }
    }
  }
}

/** Bytes that are bencode already. */
class Bencoded {
  readonly #bytes: Buffer

  constructor(encoded: Buffer) {
    this.#bytes = encoded
  }

  get bytes(): Buffer {
    return this.#bytes
  }
}

/**
 * Bencode that the package's encoder would refuse to write: with repeated keys, and with any
 * number.
 */
function bencode(random: Prng, value: unknown): Buffer {
  const between = (kind: string, items: readonly unknown[]) =>
    Buffer.concat([
      Buffer.from(kind),
      ...items.map((item) => bencode(random, item)),
      Buffer.from('e')
    ])
  if (value instanceof Bencoded) return value.bytes
  if (typeof value === 'number')
    return Buffer.from(`i${Number.isInteger(value) ? BigInt(value) : value}e`)
  if (Array.isArray(value)) return between('l', value)
  if (isRecord(value))
    return between(
      'd',
      fieldsOf(random, value)
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .flat()
    )
  return encode(value instanceof Uint8Array ? value : textOf(value))
}
