// A simulated measurement of how well readers find objects under churn, while nodes come and go:
// are the nodes that a reader asks the ones that hold the object? For comparison, in Kad (eMule's
// DHT) 18 % of the replicas were where lookups searched.
//
// Each node stays for a random time, an hour on average. Then it dies, and a new one joins. The
// objects are put once, at the beginning.

import type { Millis } from '@halley/basics'
import { type ClientResponse, encodeValue, type Key, type NodeId } from '@halley/model'
import { NODE_DEFAULTS } from '@halley/node/cores'
import type { TraceEvent } from '../world/trace.ts'
import { type LargeWorld, largeWorld, type Results } from './large-world.ts'

export const CHURN_DEFAULTS = {
  nodes: 200,
  objects: 200,
  /** The mean time that a node stays. */
  sessionMinutes: 60,
  /** How long the objects are read. */
  hours: 3,
  /** Reads per minute, of all objects together. */
  reads: 20,
  seed: 'churn'
}

const MINUTE: Millis = 60_000

export function measureChurn(options: typeof CHURN_DEFAULTS): Results {
  const { nodes, objects, hours, reads, seed } = options
  // `searched` counts the live nodes among the first N that each read has asked, and `holding`
  // those of them that have the object.
  const counts = {
    nodesThatLeft: 0,
    readsAnswered: 0,
    found: 0,
    failed: 0,
    searched: 0,
    holding: 0
  }
  /** The nodes that a coordinator has asked for its present read, by `coordinator key`. */
  const asked = new Map<string, Set<NodeId>>()
  /** The keys of the gets, by their calls. */
  const gets = new Map<number, Key>()
  const holdsObject = (node: NodeId, key: Key): boolean =>
    large.holds(node, key).siblings.length > 0
  const note = (key: Key, response: ClientResponse): void => {
    counts.readsAnswered++
    if (!response.ok || response.op !== 'get') return void counts.failed++
    if (response.replies.length > 0) counts.found++
    // Nodes after the first N were asked in place of others, or because the first ones did not know
    // the object.
    const searched = [...(asked.get(`${response.coordinator} ${key}`) ?? [])]
      .slice(0, NODE_DEFAULTS.quorum.n)
      .filter((node) => world.host(node).isUp)
    asked.delete(`${response.coordinator} ${key}`)
    counts.searched += searched.length
    counts.holding += searched.filter((node) => holdsObject(node, key)).length
  }
  const listen = (event: TraceEvent): void => {
    if (event.type === 'gone') counts.nodesThatLeft++
    else if (event.type === 'asked' && event.request.op === 'get') {
      gets.set(event.call, event.request.key)
      asked.delete(`${event.node} ${event.request.key}`)
    } else if (event.type === 'sent') {
      // A forwarded request begins a new read at its coordinator, so the earlier ones are
      // forgotten.
      if (event.message.type === 'request') asked.delete(`${event.to} ${event.message.request.key}`)
      if (event.message.type !== 'read') return
      const name = `${event.node} ${event.message.key}`
      asked.set(name, (asked.get(name) ?? new Set()).add(event.to))
    } else if (event.type === 'answered' && gets.has(event.call))
      note(gets.get(event.call) as Key, event.response)
  }
  const large: LargeWorld = largeWorld({ seed, reach: 'near', listen })
  const { world, prng } = large

  large.populate(nodes, 100)
  world.agenda.pass(5 * MINUTE)
  const keys = Array.from({ length: objects }, (_, at) => `object ${at}`)
  for (const key of keys) {
    world.ask(prng.pick(large.live), 'author', { op: 'put', key, value: encodeValue(key) })
    world.agenda.pass(200)
  }
  world.agenda.pass(MINUTE)
  for (const node of [...large.live]) stay(large, node, options)
  for (let minute = 0; minute < 60 * hours; minute++) {
    for (let read = 0; read < reads; read++) {
      const key = prng.pick(keys)
      world.ask(prng.pick(large.live), 'reader', { op: 'get', key })
      world.agenda.pass(MINUTE / reads)
    }
  }
  world.agenda.pass(MINUTE)
  const { searched, holding, found, ...totals } = counts
  const objectsLost = keys.filter(
    (key) => !large.live.some((node) => holdsObject(node, key))
  ).length
  return {
    ...options,
    ...totals,
    found: found / totals.readsAnswered,
    searchedThatHold: holding / searched,
    objectsLost
  }
}

/** The node dies after an exponentially distributed time, and a new one joins. */
function stay(large: LargeWorld, node: NodeId, options: typeof CHURN_DEFAULTS): void {
  const { world, prng } = large
  const ms = -Math.log(1 - prng.next()) * options.sessionMinutes * MINUTE
  world.agenda.after(ms, () => {
    large.leave(node)
    stay(large, large.grow(), options)
  })
}
