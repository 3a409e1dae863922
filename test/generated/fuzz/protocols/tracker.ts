// Fuzzes the BitTorrent trackers: announcements and scrapes by HTTP (BEP 3, 48) and by UDP
// (BEP 15).
import { keyIn } from '../objects.ts'
import { bytes, damaged, fieldsOf, odd, oddNumber, textOf } from '../odd.ts'
import type { Prepare, Turn } from '../session.ts'
import { type Endpoint, endpointOf, Udp, Wire } from '../wire.ts'
import { exchange, requestBytes, upgrade } from './http.ts'

const [CONNECT, ANNOUNCE, SCRAPE] = [0, 1, 2]
const UDP_ANSWERS = ['UDP connect', 'UDP announce', 'UDP scrape', 'UDP error']

export const tracker: Prepare = async ({ place }) => {
  const sockets = await Promise.all([0, 1, 2, 3].map((number) => Udp.open(place.hostOf(number))))
  return {
    flags: ['--tracker', `${place.host}:0`, '--tracker-proxy', place.hostOf(3)],
    marks: ['HTTP announce', 'HTTP scrape', 'HTTP error', ...UDP_ANSWERS],
    turns: 16,
    talk(turn, node, number) {
      const at = endpointOf(node.bittorrent?.tracker as string)
      return number % 2 === 0 ? byHttp(turn, at) : byUdp(turn, turn.random.pick(sockets), at)
    }
  }
}

/** One of a few swarms. Like keys, they change with the round. */
export function infoHash(turn: Turn): Buffer {
  return Buffer.from(keyIn(turn).padEnd(20))
}

async function byHttp(turn: Turn, at: Endpoint): Promise<void> {
  const { random } = turn
  const requests = Array.from({ length: random.pick([1, 1, 3, 20]) }, () => {
    const announce = {
      ...{
        info_hash: infoHash(turn),
        peer_id: bytes(random, 20),
        port: 1 + random.below(1_000),
        key: 'k'
      },
      ...{
        left: random.below(2),
        numwant: 50,
        compact: random.below(2),
        no_peer_id: random.below(2)
      },
      event: random.pick(['started', 'stopped', 'completed', ''])
    }
    const scrape = { info_hash: [infoHash(turn), bytes(random, 20)].slice(random.below(2)) }
    const [path, fields] = random.chance(0.6) ? ['/announce', announce] : ['/scrape', scrape]
    const query = fieldsOf(
      random,
      random.chance(0.3) ? fields : (odd(random, fields) ?? {})
    ).flatMap(([name, values]) => [values].flat().map((value) => `${name}=${escaped(value)}`))
    const forwarded = {
      'X-Forwarded-For': odd(
        random,
        random.pick(['203.0.113.9', '[2001:db8::1]:80', '::ffff:1.2.3.4'])
      )
    }
    // Most hosts are not the listed proxy, and what they forward is refused before it is parsed.
    const others = random.chance(0.05) ? upgrade(random).headers : random.chance(0.25) && forwarded
    const headers = { Host: 'tracker', ...others }
    return requestBytes(random, { method: 'GET', path: `${path}?${query.join('&')}`, headers })
  })
  const wire = Wire.to(turn, at)
  await exchange(turn, wire, requests, async () => {
    const [, first] = await wire.readUntil(/^d\d+:(complete|files|failure)/)
    turn.reached(
      first === 'complete' ? 'HTTP announce' : first === 'files' ? 'HTTP scrape' : 'HTTP error'
    )
  })
}

function escaped(value: unknown): string {
  return value instanceof Uint8Array
    ? Buffer.from(value).toString('hex').replace(/../g, '%$&')
    : textOf(value)
}

async function byUdp(turn: Turn, udp: Udp, at: Endpoint): Promise<void> {
  const { random } = turn
  const ask = async (id: Buffer, action: number, body: readonly Buffer[]): Promise<Buffer> => {
    const transaction = bytes(random, 4)
    const packet = Buffer.concat([id, integer(action, 4), transaction, ...body])
    udp.send(turn, random.chance(0.15) ? damaged(random, packet) : packet, at)
    const [answer] = await udp.next(turn, (one) => one.subarray(4, 8).equals(transaction))
    turn.reached(UDP_ANSWERS[answer.readUInt32BE()] as string)
    return answer
  }
  const number = (usual: number, size: number) =>
    integer(random.chance(0.8) ? usual : oddNumber(random), size)
  const issued = (await ask(integer(0x41727101980, 8), CONNECT, [])).subarray(8, 16)
  for (let count = 0; count < 4; count++) {
    const id = random.chance(0.9) ? issued : bytes(random, 8)
    if (random.chance(0.3))
      await ask(
        id,
        SCRAPE,
        Array.from({ length: random.pick([1, 2, 75]) }, () => infoHash(turn))
      )
    else {
      // Downloaded, left, uploaded; event, address, key, peers wanted; port.
      const numbers = [
        ...[0, 1, 0].map((one) => number(one, 8)),
        ...[random.below(4), 0, 1, -1].map((one) => number(one, 4)),
        number(6_881, 2)
      ]
      await ask(id, ANNOUNCE, [
        infoHash(turn),
        bytes(random, 20),
        ...numbers,
        bytes(random, random.pick([0, 3]))
      ])
    }
  }
}

function integer(value: number, size: number): Buffer {
  const all = Buffer.alloc(8)
  all.writeBigUInt64BE(BigInt.asUintN(64, BigInt(Number.isFinite(value) ? Math.trunc(value) : -1)))
  return all.subarray(8 - size)
}
