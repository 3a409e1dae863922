// Queries Mainline DHT nodes for their routing tables, as a read-only node (BEP 43). Used by the crawler in packages/measuring/lab.
import { randomBytes } from 'node:crypto'
import { lookup } from 'node:dns/promises'
import { steadyMs } from '@halley/clock'
import type { Mutable } from '@halley/model'
import { canonicalIp, isLocal, isUnicast, parseEndpoint, showEndpoint } from '../addresses.ts'
import { type Bencoded, encode } from '../bencode.ts'
import { invalidAddress } from '../errors.ts'
import { listenUdp } from '../udp.ts'
import { dictionaryOf, isBytes, type Response, readResponse } from './krpc.ts'
import { ID_BYTES } from './node-id.ts'
import { nodesIn } from './search.ts'
import { hexOf, withPrefix } from './table.ts'

export interface WalkedNode {
  /** In hexadecimal. */
  readonly id: string
  readonly addresses: readonly string[]
}

export interface WalkedVisit {
  /** Milliseconds until the node's first reply. Undefined if it never replied. */
  readonly ms?: number
  /** The client name and version that the node reports. */
  readonly agent?: string
  readonly contacts: readonly WalkedNode[]
  readonly requests: number
  readonly timeouts: number
}

export interface MainlineWalker extends AsyncDisposable {
  readonly start: readonly WalkedNode[]
  positionOf(id: string): Uint8Array
  visit(node: WalkedNode, signal: AbortSignal): Promise<WalkedVisit>
}

const TIMEOUT_MS = 2_000
/** The number of a node's buckets to query. An answer has 8 nodes. */
const BUCKETS = 24
/** After this many consecutive answers without a new node, the remaining buckets are assumed to be empty. */
const EMPTY = 2
/** How the crawler names itself in each packet: HL, and its version. */
const VERSION = Buffer.from([0x48, 0x4c, 0, 2])

/** A response, with the name and the version of the node's program. */
type Answer = Response & { readonly version: Bencoded | undefined }

/**
 * @param address HOST:PORT of a node
 * @throws BittorrentError ADDRESS_INVALID, PORT_IN_USE, LISTEN_FAILED
 */
export async function walkMainline(address: string): Promise<MainlineWalker> {
  const { host, port } = parseEndpoint(address)
  const found = await lookup(host, 4).catch((error: Error) => {
    throw invalidAddress(address, `cannot find ${host}: ${error.message}`)
  })
  const first = { ip: canonicalIp(found.address), port }
  // Nodes may return addresses in the crawler's local network. Those are only queried if the crawl started there.
  const scope = scopeOf(first.ip)
  const own = randomBytes(ID_BYTES)
  const waiting = new Map<string, (answer: Answer | undefined) => void>()
  const socket = await listenUdp(
    { ip: scope === 'loopback' ? '127.0.0.1' : '0.0.0.0', port: 0 },
    (packet, from) => {
      const message = dictionaryOf(packet)
      const transaction = message?.get('t')
      if (message === undefined || !isBytes(transaction)) return
      const response = readResponse(message, transaction)
      const answered = waiting.get(
        `${hexOf(transaction)} ${showEndpoint({ ip: from.address, port: from.port })}`
      )
      answered?.(response && { ...response, version: message.get('v') })
    },
    (error) => process.emitWarning(error as Error)
  )
  const ask = (node: string, target: Uint8Array, signal: AbortSignal): Promise<Answer | undefined> =>
    new Promise((resolve) => {
      const transaction = randomBytes(4)
      const name = `${transaction.toString('hex')} ${node}`
      const end = (answer?: Answer): void => {
        clearTimeout(timer)
        signal.removeEventListener('abort', stopped)
        waiting.delete(name)
        resolve(answer)
      }
      const stopped = (): void => end()
      const timer = setTimeout(stopped, TIMEOUT_MS)
      signal.addEventListener('abort', stopped)
      waiting.set(name, end)
      const query = { a: { id: own, target }, q: 'find_node', ro: 1, t: transaction, v: VERSION, y: 'q' }
      const { host: ip, port } = parseEndpoint(node)
      socket.send(encode(query), { ip, port })
    })
  // The first node's id is learned from its answer. If it is silent, any id will do.
  const hello = await ask(showEndpoint(first), own, AbortSignal.timeout(TIMEOUT_MS))
  const id = hexOf(hello?.id ?? own)
  return {
    start: [{ id, addresses: [showEndpoint(first)] }],
    positionOf: (id) => Buffer.from(id, 'hex'),
    visit: async ({ id, addresses: [node = ''] }, signal) => {
      const contacts = new Map<string, WalkedNode>()
      const visit: Mutable<WalkedVisit> = { contacts: [], requests: 0, timeouts: 0 }
      const position = Buffer.from(id, 'hex')
      for (let bucket = 0, empty = 0; bucket < BUCKETS && empty < EMPTY && !signal.aborted; bucket++) {
        visit.requests++
        const began = steadyMs()
        const answer = await ask(node, withPrefix(position, bucket), signal)
        if (answer === undefined) {
          visit.timeouts++
          break
        }
        visit.ms ??= steadyMs() - began
        if (isBytes(answer.version) && answer.version.length > 0) visit.agent = nameOf(answer.version)
        const before = contacts.size
        for (const contact of nodesIn(answer, 4)) {
          const named = { id: hexOf(contact.id), addresses: [showEndpoint(contact)] }
          if (isUnicast(contact.ip) && scopeOf(contact.ip) === scope) contacts.set(named.id, named)
        }
        empty = contacts.size === before ? empty + 1 : 0
      }
      contacts.delete(id)
      // Some clients ignore the read-only flag, and list the crawler as a node.
      contacts.delete(own.toString('hex'))
      return { ...visit, contacts: [...contacts.values()] }
    },
    [Symbol.asyncDispose]: () => socket.close()
  }
}

function scopeOf(ip: string): 'loopback' | 'private' | 'public' {
  if (!isLocal(ip)) return 'public'
  return ip.startsWith('127.') ? 'loopback' : 'private'
}

/** `UT 176.72`: two letters for the program, and its version. */
function nameOf(version: Uint8Array): string {
  const letters = Buffer.from(version.subarray(0, 2)).toString('latin1')
  const numbers = [...version.subarray(2, 8)].join('.')
  return /^[!-~]{2}$/.test(letters) ? `${letters} ${numbers}`.trim() : hexOf(version.subarray(0, 8))
}
