// Measures, in a simulation, what it costs to keep an object on the twenty nodes nearest to its
// key, over a day without changes. It counts the messages and bytes of all copies, for three
// strategies:
//
// - mirror: the object puts itself there in its onTimer.
// - chooser: the object names the nodes in its selectReplicas.
// - comet: each of the twenty nodes puts the object to the nineteen others, as in Comet's paper.
//   This is computed, not simulated.
import { encodeMessage, encodeValue, type Message, REPLICAS } from '@halley/model'
import { type Program, sourceOf } from '../world/programs.ts'
import type { TraceEvent } from '../world/trace.ts'
import { largeWorld, type Results } from './large-world.ts'

export const REPLICATION_DEFAULTS = {
  nodes: 24,
  hours: 24,
  /** The size of the object's state. */
  bytes: 2_000,
  seed: 'replication'
}

const HOUR_MS = 3_600_000
const KEY = 'letter'

/** Messages that ask for a copy, send it, or confirm it. */
const ABOUT_COPIES: ReadonlySet<string> = new Set(['lease', 'leased', 'write', 'stored'])

export function measureReplication(options: typeof REPLICATION_DEFAULTS): Results {
  const mirror = dayOf('mirror', options)
  const chooser = dayOf('chooser', options)
  const rounds = options.hours * 6 // one every ten minutes
  const puts = rounds * REPLICAS * (REPLICAS - 1)
  return {
    nodes: options.nodes,
    hours: options.hours,
    stateBytes: options.bytes,
    rounds,
    cometMessages: 2 * puts,
    cometBytes: puts * mirror.putBytes,
    mirrorMessages: mirror.messages,
    mirrorBytes: mirror.bytes,
    mirrorCopies: mirror.copies,
    mirrorHolders: mirror.holders,
    chooserMessages: chooser.messages,
    chooserBytes: chooser.bytes,
    chooserCopies: chooser.copies,
    chooserHolders: chooser.holders
  }
}

/** What one strategy costs over the whole time. */
function dayOf(
  program: Program,
  { nodes, hours, bytes: stateBytes, seed }: typeof REPLICATION_DEFAULTS
) {
  const sent: Message[] = []
  const listen = (event: TraceEvent): void => {
    if (event.type === 'sent' && ABOUT_COPIES.has(event.message.type)) sent.push(event.message)
  }
  const { world, live, populate, holds } = largeWorld({ seed, reach: 'all', listen })
  populate(nodes, 1_000)
  world.agenda.pass(120_000)
  const [first = ''] = live
  const value = encodeValue({ text: 'x'.repeat(stateBytes) })
  world.ask(first, 'writer', { op: 'put', key: KEY, code: sourceOf(program), value })
  world.agenda.pass(hours * HOUR_MS)
  const sizes = sent.map((message) => encodeMessage(message).length)
  const sizeOf = (type: Message['type']): number =>
    sizes[sent.findIndex((message) => message.type === type)] ?? 0
  return {
    messages: sent.length,
    bytes: sizes.reduce((sum, size) => sum + size, 0),
    /** The messages among them that carry the object. */
    copies: sent.filter(({ type }) => type === 'write').length,
    /** Nodes that hold the object at the end. */
    holders: live.filter((node) => holds(node, KEY).siblings.length > 0).length,
    /** The size of a message that carries the object, and of its answer. */
    putBytes: sizeOf('write') + sizeOf('stored')
  }
}
