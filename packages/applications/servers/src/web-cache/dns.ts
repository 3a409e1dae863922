// An authoritative DNS server that answers the name of each site with the nearest proxies, by UDP
// and TCP (RFC 1035, 2308, 6891, 7766). A site is a zone with two names: its own, and `ns` below it
// for the machines that run this server.
import { once } from 'node:events'
import { createServer, isIPv4, type Socket } from 'node:net'
import { hasDescriptorsFor } from '@halley/network/machine'
import {
  type Answer,
  AUTHORITATIVE_ANSWER,
  decode,
  encode,
  type OptAnswer,
  type Packet,
  type Question,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE
} from 'dns-packet'
import { serveUdp } from '../common/udp.ts'
import type { Directory } from './directory.ts'

export interface Zones {
  readonly names: readonly string[]
  readonly proxies: Pick<Directory, 'nearest'>
  readonly servers: Pick<Directory, 'nearest'>
}

/**
 * For how long resolvers keep an answer, so a machine that is down is named for about this long.
 */
const SECONDS = 20
const NS_SECONDS = 3_600

const RCODES = { ok: 0, malformed: 1, noSuchName: 3, notImplemented: 4, refused: 5 }
const OPCODE_BITS = 0x7800
const DATAGRAM_BYTES = { plain: 512, edns: 1_232 }

/** A real query is far shorter. Decoding 64 KiB of names that point at each other takes 100 ms. */
const QUERY_BYTES = DATAGRAM_BYTES.edns

const CONNECTIONS = 1_000
const IDLE_MS = 10_000

/** Answers until the signal is aborted. */
export async function serveDns(
  { address, port }: { readonly address: string; readonly port: number },
  zones: Zones,
  stopping: AbortSignal
): Promise<void> {
  const socket = await serveUdp(
    { address, port },
    (bytes, from): void => {
      const answer = answerOf(bytes, zones)
      if (answer !== undefined) socket.send(answer, { ip: from.address, port: from.port })
    },
    stopping
  )
  const server = createServer((connection) =>
    hasDescriptorsFor('client') ? serveConnection(connection, zones) : connection.destroy()
  )
  server.maxConnections = CONNECTIONS
  await once(
    server.listen({ host: address, port: socket.local.port, signal: stopping }),
    'listening'
  )
  server.on('error', console.error)
}

/** Each message has its length in front. */
function serveConnection(connection: Socket, zones: Zones): void {
  const end = (): void => void connection.destroy()
  let unread: Buffer = Buffer.alloc(0)
  connection.setTimeout(IDLE_MS, end).on('error', end)
  connection.on('drain', () => connection.resume())
  connection.on('data', (bytes: Buffer) => {
    unread = Buffer.concat([unread, bytes])
    while (unread.length >= 2 && unread.length >= 2 + unread.readUInt16BE()) {
      const next = 2 + unread.readUInt16BE()
      const answer = answerOf(unread.subarray(2, next), zones, 'tcp')
      if (answer === undefined) return end()
      unread = unread.subarray(next)
      if (!connection.write(Buffer.from([answer.length >> 8, answer.length & 255, ...answer])))
        connection.pause()
    }
  })
}

/** @returns undefined if the packet is not a query, or is too long */
export function answerOf(
  bytes: Buffer,
  zones: Zones,
  transport: 'udp' | 'tcp' = 'udp'
): Buffer | undefined {
  if (bytes.length > QUERY_BYTES) return undefined
  try {
    const query = decode(bytes)
    return query.type === 'query' ? respond(query, zones, transport) : undefined
  } catch {
    // The library cannot read the packet, or cannot write its question again.
    return undefined
  }
}

function respond(
  { id = 0, flags = 0, questions = [], additionals = [] }: Packet,
  zones: Zones,
  transport: string
): Buffer {
  // An OPT record holds the resolver's EDNS options (RFC 6891).
  const options = additionals.filter((record): record is OptAnswer => record.type === 'OPT')
  const isUnknownVersion = (options[0]?.ednsVersion ?? 0) > 0
  const [question] = questions
  let found: Found = { rcode: RCODES.ok }
  if (flags & OPCODE_BITS) found = { rcode: RCODES.notImplemented }
  else if (question === undefined || questions.length > 1 || options.length > 1)
    found = { rcode: RCODES.malformed }
  else if (!isUnknownVersion) found = lookUp(question, zones)
  const { rcode, ...records } = found
  // The extended code 1 is BADVERS.
  const own = {
    type: 'OPT',
    name: '.',
    udpPayloadSize: DATAGRAM_BYTES.edns,
    extendedRcode: Number(isUnknownVersion)
  }
  const empty = {
    type: 'response',
    id,
    flags:
      (flags & (RECURSION_DESIRED | OPCODE_BITS)) |
      (records.answers ? AUTHORITATIVE_ANSWER : 0) |
      rcode,
    questions: questions.slice(0, 1),
    additionals: options.length === 0 ? [] : [own as OptAnswer]
  } satisfies Packet
  const whole = encode({ ...empty, ...records })
  const room = Math.max(
    DATAGRAM_BYTES.plain,
    Math.min(options[0]?.udpPayloadSize ?? 0, DATAGRAM_BYTES.edns)
  )
  if (transport === 'tcp' || whole.length <= room) return whole
  return encode({ ...empty, flags: empty.flags | TRUNCATED_RESPONSE })
}

/** `answers` is present, if only empty, where this server is the authority. */
interface Found extends Pick<Packet, 'answers' | 'authorities'> {
  readonly rcode: number
}

function lookUp({ name, type, class: kind }: Question, { names, proxies, servers }: Zones): Found {
  const wanted = name.toLowerCase()
  const [zone] = names
    .filter((one) => `.${wanted}`.endsWith(`.${one}`))
    .sort((a, b) => b.length - a.length)
  if (zone === undefined || kind !== 'IN' || type === 'AXFR' || type === 'IXFR')
    return { rcode: RCODES.refused }
  const server = `ns.${zone}`
  const times = {
    refresh: NS_SECONDS,
    retry: NS_SECONDS,
    expire: 24 * NS_SECONDS,
    minimum: SECONDS
  }
  const data = { mname: server, rname: `hostmaster.${zone}`, serial: 1, ...times }
  const soa: Answer = { name: zone, type: 'SOA', ttl: SECONDS, data }
  if (wanted !== zone && wanted !== server)
    return { rcode: RCODES.noSuchName, answers: [], authorities: [soa] }
  // Name servers are chosen at any distance.
  const addresses =
    wanted === zone ? proxies.nearest() : servers.nearest([Number.POSITIVE_INFINITY])
  const all = addresses.map(
    (data): Answer => ({ name, type: isIPv4(data) ? 'A' : 'AAAA', ttl: SECONDS, data })
  )
  if (wanted === zone)
    all.push({ ...soa, name }, { name, type: 'NS', ttl: NS_SECONDS, data: server })
  // RFC 8482: one type is a sufficient answer to ANY.
  const answers = all.filter(
    (record) => record.type === ((type as string) === 'ANY' ? all[0]?.type : type)
  )
  return { rcode: RCODES.ok, answers, authorities: answers.length === 0 ? [soa] : [] }
}
