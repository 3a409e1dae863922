// An iterative Kademlia lookup in the Mainline DHT, for the gateway's node and the read-only
// client. It asks the nearest known nodes for nearer ones, three at a time, until the eight nearest
// have answered. The number of queries is limited, whatever the nodes answer.
//
// A node is secure if its id is derived from its address (BEP 42). Other nodes are asked too,
// because they may store peers. But they cannot end a lookup: it continues until the eight nearest
// secure nodes have answered as well.
import { compareDistance } from '@halley/membership'
import { COMPACT_BYTES, type Endpoint, type Family, isUnicast, readCompact } from './addresses.ts'
import { isBytes, NODE_BYTES, type Response } from './krpc.ts'
import { BUCKET_NODES, SEARCH_CONCURRENCY, SEARCH_NODES } from './limits.ts'
import { ID_BYTES, isIdOf } from './node-id.ts'
import type { Contact, KnownNode } from './table.ts'

interface Candidate extends KnownNode {
  asked: boolean
  isSlow?: boolean
}

export interface SearchOptions {
  readonly target: Uint8Array
  readonly family: Family
  /** Known nodes to begin with. */
  readonly contacts: readonly Contact[]
  /** More nodes to begin with, whose ids are not known yet. */
  readonly entries: readonly Endpoint[]
  readonly maxQueries?: number
  /** Whether a node is believed when it names this address. Default: if that can be a node's. */
  readonly mayName?: (ip: string, named: Endpoint) => boolean
  /**
   * Asks a node for nodes near the target. Once it has called `onSlow`, the search continues
   * without waiting for that node.
   */
  ask(
    to: Endpoint,
    id: Buffer | undefined,
    answered: (response: Response | undefined) => void,
    onSlow: () => void
  ): void
  done(): void
}

export function search({
  target,
  family,
  contacts,
  entries,
  ask,
  done,
  ...options
}: SearchOptions): void {
  const { maxQueries = SEARCH_NODES, mayName = (_, { ip, port }) => port > 0 && isUnicast(ip) } =
    options
  const seen = new Set<string>()
  const candidates: Candidate[] = []
  let inFlight = 0
  let slow = 0
  let asked = 0
  let answers = 0
  let over = false

  const add = (contact: Contact) => {
    const isSecure = isIdOf(contact.id, contact.ip)
    // An id may occur once as secure and once as not, so that a node that has copied an id cannot
    // hide the genuine one.
    const name = `${contact.id.toString('hex')} ${isSecure}`
    if (seen.has(name) || seen.size >= SEEN) return
    seen.add(name)
    candidates.push({ ...contact, isSecure, asked: false })
    candidates.sort((a, b) => compareDistance(target, a.id, b.id))
  }

  const send = (to: Endpoint, candidate: Candidate | undefined) => {
    inFlight++
    asked++
    const query = candidate ?? { isSlow: false }
    const onSlow = () => {
      slow++
      query.isSlow = true
      step()
    }
    const answered = (response: Response | undefined) => {
      inFlight--
      if (query.isSlow) slow--
      query.isSlow = false
      if (response !== undefined) {
        answers++
        const named = nodesIn(response, family).slice(0, 2 * BUCKET_NODES)
        for (const contact of named) if (mayName(to.ip, contact)) add(contact)
      } else if (candidate !== undefined) candidates.splice(candidates.indexOf(candidate), 1)
      step()
    }
    ask(to, candidate?.id, answered, onSlow)
  }

  /**
   * Asks the nearest candidates that have not been asked, and ends the search when no answer is
   * awaited. A slow query counts neither against the concurrency nor among the nearest.
   */
  const step = () => {
    if (over) return
    const awake = candidates.filter(({ isSlow }) => !isSlow)
    const secure = awake.filter(({ isSecure }) => isSecure)
    for (const candidate of [...secure.slice(0, BUCKET_NODES), ...awake.slice(0, BUCKET_NODES)]) {
      if (inFlight - slow >= SEARCH_CONCURRENCY || asked >= maxQueries) break
      if (candidate.asked) continue
      candidate.asked = true
      send(candidate, candidate)
    }
    // Once enough nodes have answered, the search does not wait for slow ones.
    const awaited = answers > BUCKET_NODES ? inFlight - slow : inFlight
    if (awaited > 0 || over) return
    over = true
    done()
  }

  for (const contact of contacts) add(contact)
  for (const entry of entries.slice(0, BUCKET_NODES)) send(entry, undefined)
  step()
}

/** The most nodes that one search remembers. */
const SEEN = 500

/** The nodes that a response names. Their addresses may be invalid. */
export function nodesIn({ values }: Pick<Response, 'values'>, family: Family): Contact[] {
  const nodes = values.get(family === 4 ? 'nodes' : 'nodes6')
  if (!isBytes(nodes)) return []
  return Array.from({ length: Math.floor(nodes.length / NODE_BYTES[family]) }, (_, index) => {
    const at = index * NODE_BYTES[family]
    return {
      id: Buffer.from(nodes.subarray(at, at + ID_BYTES)),
      ...readCompact(nodes, at + ID_BYTES, family)
    }
  })
}

/** The peers in an answer to `get_peers`. Their addresses may be invalid. */
export function peersIn({ values }: Pick<Response, 'values'>, family: Family): Endpoint[] {
  const listed = [values.get('values')].flat().filter(isBytes)
  return listed.flatMap((one) =>
    one.length === COMPACT_BYTES[family] ? readCompact(one, 0, family) : []
  )
}
