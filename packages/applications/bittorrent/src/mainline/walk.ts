// Queries Mainline DHT nodes for their routing tables, as a read-only node (BEP 43). This is the
// crawler's `Walker` for Mainline: its way of talking to one kind of DHT.
// packages/measuring/lab/src/crawl/walker.ts describes the members.
//
// IPv4 and IPv6 are two networks, with their own ids and tables (BEP 32). A walker stays in one.
import { randomBytes } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import {
  type Bencoded,
  BUCKET_NODES,
  canonicalIp,
  dictionaryOf,
  type Endpoint,
  encode,
  type Family,
  familyOf,
  hexOf,
  ID_BYTES,
  invalidAddress,
  isBytes,
  isUnicast,
  NODE_BYTES,
  nodesIn,
  parseEndpoint,
  type Response,
  readResponse,
  SCOPES,
  scopeOf,
  showEndpoint
} from '@halley/mainline'
import { listenUdp } from '../udp.ts'

interface Failure {
  readonly outcome: 'TIMEOUT' | 'BAD_ANSWER' | 'OTHER_ID' | 'NO_ROUTE'
  readonly detail?: string
}

interface Traffic {
  requests: number
  timeouts: number
}

interface Link {
  /** In hexadecimal. */
  readonly id: string
  readonly ms: number
  readonly agent: string | undefined
  nearest(
    target: Uint8Array
  ): Promise<{ target: Uint8Array; contacts: { id: string; addresses: string[] }[] } | Failure>
}

export interface MainlineWalker extends AsyncDisposable {
  readonly start: readonly { readonly address: string }[]
  readonly withholding: { readonly fullAnswer: number; readonly example: string }
  positionOf(id: string): Uint8Array
  obstacleTo(address: string): 'OUT_OF_RANGE' | undefined
  open(
    address: string,
    traffic: Traffic,
    signal: AbortSignal,
    isBrief?: boolean
  ): Promise<Link | Failure>
}

/**
 * How often a query is sent, and at which interval. A node that has answered gets more tries,
 * because its table needs dozens of answers.
 */
const TRIES = {
  first: { count: 3, everyMs: 2_000 },
  brief: { count: 3, everyMs: 700 },
  later: { count: 5, everyMs: 2_000 }
}
/**
 * libtorrent bans an address that sends 50 packets in ten seconds. So after a burst, the crawler
 * pauses before each query, also across visits.
 */
const PACE = { burst: 20, pauseMs: 400 }
/**
 * The last bytes of every crawler's id, by which crawlers are left out of the results. Some clients
 * ignore the read-only flag, and list the crawlers of earlier runs too.
 */
const MARK = Buffer.from('HLcrawl')
/** How the crawler names itself in each packet: HL, and its version. */
const VERSION = Buffer.from([0x48, 0x4c, 0, 2])
/**
 * A read-only node cannot prove its address, so a Halley gateway answers it with no more bytes than
 * its query had (proofs.ts). With this padding, a query is as long as an answer with eight nodes.
 * Queries are padded only for a node whose first answer had fewer than eight.
 */
const PADDING = {
  4: Buffer.alloc(BUCKET_NODES * NODE_BYTES[4]),
  6: Buffer.alloc(BUCKET_NODES * NODE_BYTES[6])
}
const LOCAL_IPS = {
  4: { loopback: '127.0.0.1', any: '0.0.0.0' },
  6: { loopback: '::1', any: '::' }
}
/** With these errors a query has not left the machine, so its silence says nothing of the node. */
const NO_ROUTE: readonly unknown[] = ['ENETUNREACH', 'EADDRNOTAVAIL']

/** A response, with the name and the version of the node's program. */
type Answer = Response & { readonly version: Bencoded | undefined }

/**
 * @param addresses HOST:PORT of one node, or of several. The first valid one decides the IP version
 * @param skipped is called with the error of each invalid address. If no address is valid and no
 *   node is known, the first error is thrown instead
 * @param known IP:PORT of the nodes that earlier crawls have found. They stand in for a start
 *   address whose name no longer resolves
 * @throws MainlineError ADDRESS_INVALID; BittorrentError PORT_IN_USE, LISTEN_FAILED
 */
export async function walkMainline(
  addresses: string | readonly string[],
  skipped: (error: Error) => void = (error) => process.emitWarning(error),
  known: readonly string[] = []
): Promise<MainlineWalker> {
  const knownIps = known.map((node) => parseEndpoint(node).host)
  const first: Endpoint[] = []
  const errors: Error[] = []
  for (const address of [addresses].flat()) {
    const earlier = first[0]?.ip ?? knownIps[0]
    await endpointOf(address, earlier === undefined ? undefined : familyOf(earlier)).then(
      (endpoint) => first.push(endpoint),
      (error) => errors.push(error)
    )
  }
  const startIps = [...first.map(({ ip }) => ip), ...(errors.length > 0 ? knownIps : [])]
  if (startIps.length === 0 && errors.length > 0) throw errors[0]
  for (const error of errors) skipped(error)
  const family = familyOf(startIps[0] ?? '')
  // Nodes may return addresses in the crawler's local network. Those are only queried if the crawl
  // started there.
  const scopes = [...new Set(startIps.map(scopeOf))]
  const own = Buffer.concat([randomBytes(ID_BYTES - MARK.length), MARK])
  const waiting = new Map<string, (answer: Answer | undefined) => void>()
  const socket = await listenUdp(
    {
      ip: LOCAL_IPS[family][scopes.every((scope) => scope === SCOPES.machine) ? 'loopback' : 'any'],
      port: 0
    },
    (packet, from) => {
      const message = dictionaryOf(packet)
      const transaction = message?.get('t')
      if (message === undefined || !isBytes(transaction)) return
      const response = readResponse(message, transaction)
      const answered = waiting.get(
        `${hexOf(transaction)} ${showEndpoint({ ip: canonicalIp(from.address), port: from.port })}`
      )
      answered?.(response && { ...response, version: message.get('v') })
    },
    (error) => process.emitWarning(error as Error)
  )
  const reserve = createPacer()
  // Sends `find_node` to a node, and repeats it until an answer comes or the tries are used up.
  const ask = async (
    node: string,
    target: Uint8Array,
    tries: typeof TRIES.first,
    traffic: Traffic,
    signal: AbortSignal,
    padding?: Uint8Array
  ) => {
    const waitMs = reserve(node, steadyMs())
    if (waitMs > 0) await pause(waitMs)
    return new Promise<(Answer & { ms: number }) | Failure>((resolve) => {
      const { host: ip, port } = parseEndpoint(node)
      // Each try has its own transaction, so a late answer still counts, with its true round trip.
      const names: string[] = []
      const end: typeof resolve = (result) => {
        clearInterval(timer)
        signal.removeEventListener('abort', giveUp)
        for (const name of names) waiting.delete(name)
        resolve(result)
      }
      const giveUp = (): void => end({ outcome: 'TIMEOUT' })
      const send = (): void => {
        if (signal.aborted || names.length === tries.count) return giveUp()
        const [transaction, began] = [randomBytes(4), steadyMs()]
        const name = `${hexOf(transaction)} ${node}`
        names.push(name)
        waiting.set(name, (answer) =>
          end(answer ? { ...answer, ms: steadyMs() - began } : { outcome: 'BAD_ANSWER' })
        )
        traffic.requests++
        const query = {
          a: { id: own, padding, target },
          q: 'find_node',
          ro: 1,
          t: transaction,
          v: VERSION,
          y: 'q'
        }
        socket.send(encode(query), { ip, port }, (error: NodeJS.ErrnoException | null) => {
          if (NO_ROUTE.includes(error?.code))
            end({ outcome: 'NO_ROUTE', detail: `this machine has no route to it by IPv${family}` })
        })
      }
      const timer = setInterval(() => {
        traffic.timeouts++
        send()
      }, tries.everyMs)
      signal.addEventListener('abort', giveUp)
      send()
    })
  }
  return {
    start: first.map((one) => ({ address: showEndpoint(one) })),
    withholding: {
      fullAnswer: BUCKET_NODES,
      example: 'a Halley gateway with proximity or a tracker object names only other gateways'
    },
    positionOf: (id) => Buffer.from(id, 'hex'),
    obstacleTo: (node) => {
      const { host: ip, port } = parseEndpoint(node)
      const isInRange =
        first.some((one) => one.ip === ip) || (isUnicast(ip) && scopes.includes(scopeOf(ip)))
      return isInRange && familyOf(ip) === family && port !== 0 ? undefined : 'OUT_OF_RANGE'
    },
    open: async (node, traffic, signal, isBrief) => {
      const hello = await ask(node, own, isBrief ? TRIES.brief : TRIES.first, traffic, signal)
      if ('outcome' in hello) return hello
      const { id, ms, version } = hello
      const padding = nodesIn(hello, family).length < BUCKET_NODES ? PADDING[family] : undefined
      return {
        id: hexOf(id),
        ms,
        agent: isBytes(version) && version.length > 0 ? nameOf(version) : undefined,
        nearest: async (target) => {
          const answer = await ask(node, target, TRIES.later, traffic, signal, padding)
          if ('outcome' in answer) return answer
          const contacts = nodesIn(answer, family)
            .filter((contact) => !MARK.equals(contact.id.subarray(-MARK.length)))
            .map((contact) => ({ id: hexOf(contact.id), addresses: [showEndpoint(contact)] }))
          // A bootstrap server may answer under a new id each time. Its contacts still lead into
          // the network.
          return hexOf(answer.id) === hexOf(id)
            ? { target, contacts }
            : { outcome: 'OTHER_ID', contacts }
        }
      }
    },
    [Symbol.asyncDispose]: () => socket.close()
  }
}

/**
 * Returns a function that books a query to a node, and says how many milliseconds it has to wait: a
 * token bucket for each node.
 */
export function createPacer(): (node: string, now: number) => number {
  /** When each bucket is full again, least recently used first. */
  const fullAt = new Map<string, number>()
  return (node, now) => {
    const next = Math.max(now, fullAt.get(node) ?? now) + PACE.pauseMs
    fullAt.delete(node)
    fullAt.set(node, next)
    for (const [other, at] of fullAt) {
      if (at > now) break
      fullAt.delete(other)
    }
    // `next - now` is the time until the bucket is full again. Up to a burst's worth of that is
    // free, so a result of 0 or less means no wait.
    return next - now - PACE.burst * PACE.pauseMs
  }
}

/**
 * Resolves a start address.
 * @param family the IP version of the crawl. If it is undefined, a name with both kinds of address
 *   resolves to IPv4
 */
async function endpointOf(address: string, family: Family | undefined): Promise<Endpoint> {
  const { host, port } = parseEndpoint(address)
  const found = await lookup(host, { family: family ?? 0, order: 'ipv4first' }).catch(
    (error: Error) => {
      throw invalidAddress(address, `cannot find ${host}: ${error.message}`)
    }
  )
  const ip = canonicalIp(found.address)
  if (family !== undefined && familyOf(ip) !== family)
    throw invalidAddress(
      address,
      `this crawl is by IPv${family}, and ${address} is in the separate network of IPv${familyOf(ip)}; give that a crawl of its own`
    )
  return { ip, port }
}

/** `UT 176.72`: two letters for the program, and its version. */
function nameOf(version: Uint8Array): string {
  const letters = Buffer.from(version.subarray(0, 2)).toString('latin1')
  const numbers = [...version.subarray(2, 8)].join('.')
  return /^[!-~]{2}$/.test(letters) ? `${letters} ${numbers}`.trim() : hexOf(version.subarray(0, 8))
}
