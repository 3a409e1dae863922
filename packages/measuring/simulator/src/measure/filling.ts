// Simulates how full nodes become before they refuse objects, as PAST's authors did (SOSP 2001,
// section 5): with one place for each file, 51 % of their inserts failed, and 61 % of the disks
// were used.
//
// All nodes have the same capacity (room), but some are responsible for more keys than others.
// Objects are put until they would fill one and a half times the room of all nodes.

import type { Millis } from '@halley/basics'
import { bytesByOwner, encodeValue, type NodeId } from '@halley/model'
import { largeWorld, type Results } from './large-world.ts'

export const FILLING_DEFAULTS = {
  nodes: 40,
  /** Objects that fit into a node. */
  room: 50,
  /** Keys that a client tries for an object, one after another, while nodes refuse it. */
  tries: 1,
  seed: 'filling'
}

const COPIES = 3
const VALUE_BYTES = 744
/** The size of a copy, including the node's overhead. */
const BYTES = 1_000
const OFFERED = 1.5
/** Objects that are put at the same time. */
const CONCURRENCY = 20
const BATCH_MS: Millis = 1_000

export function measureFilling({ nodes, room, tries, seed }: typeof FILLING_DEFAULTS): Results {
  const storageBytes = room * BYTES
  const held = new Map<NodeId, Map<string, number>>()
  const { world, prng, live, populate } = largeWorld({
    seed,
    reach: 'near',
    node: { storageBytes, ownerStorageBytes: storageBytes },
    listen: (event) => {
      if (event.type !== 'stored' || event.record === undefined) return
      const bytes = bytesByOwner(event.record, null).reduce(
        (sum, holding) => sum + holding.bytes,
        0
      )
      held.getOrInsertComputed(event.node, () => new Map()).set(event.key, bytes)
    }
  })
  populate(nodes, 1_000)
  world.agenda.pass(120_000)

  const value = encodeValue('x'.repeat(VALUE_BYTES))
  let [put, refused, failed] = [0, 0, 0]
  const insert = (object: number, attempt: number): void => {
    const request = { op: 'put', key: `object ${object}, ${attempt}`, value } as const
    world.ask(prng.pick(live), 'writer', request, {
      answered: (response) => {
        if (response.ok) return
        if (response.failure.code !== 'STORAGE_EXCEEDED') failed++
        else if (attempt < tries) insert(object, attempt + 1)
        else refused++
      }
    })
  }
  /**
   * The share of the room that is used, and the bytes beyond the room of full nodes, as a share of
   * all room.
   */
  const usage = () => {
    const stored = live.map((node) =>
      [...held.getOrInsertComputed(node, () => new Map()).values()].reduce((a, b) => a + b, 0)
    )
    const sum = (bytesOf: (bytes: number) => number) =>
      stored.reduce((all, bytes) => all + bytesOf(bytes), 0) / (nodes * storageBytes)
    return {
      used: sum((bytes) => Math.min(bytes, storageBytes)),
      beyond: sum((bytes) => Math.max(bytes - storageBytes, 0))
    }
  }
  const percent = (share: number): number => Math.round(share * 1_000) / 10
  // The percentage of refused objects so far, each time that another tenth of the room is used.
  const refusedAt: number[] = []
  let refusedAt95: number | undefined
  while (put < (OFFERED * nodes * room) / COPIES) {
    for (let at = 0; at < CONCURRENCY; at++) insert(put++, 1)
    world.agenda.pass(BATCH_MS)
    const { used } = usage()
    while (refusedAt.length < 10 && used >= (refusedAt.length + 1) / 10)
      refusedAt.push(percent(refused / put))
    if (used >= 0.95) refusedAt95 ??= percent(refused / put)
  }
  world.agenda.pass(60_000)
  const { used, beyond } = usage()
  return {
    nodes,
    room,
    tries,
    put,
    refusedPercent: percent(refused / put),
    failed,
    usedPercent: percent(used),
    beyondPercent: percent(beyond),
    refusedPercentAtEachTenth: refusedAt,
    ...(refusedAt95 === undefined ? {} : { refusedPercentAt95: refusedAt95 })
  }
}
