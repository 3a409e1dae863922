// A dishonest node: the real cores, with a filter on what they send about owned keys. It answers
// reads with false records, and sends such records unasked to the nodes that it has heard from. The
// plan says which lies it tells:
//
//   alter        an entry with another body, or a higher sequence number, under the old signature
//   replay       any record that it has ever received
//   drop         nothing, or some of the entries. It also acknowledges copies without storing them
//   vector       an old record, or none, whose version vector claims to supersede all others
//   transplant   the record of another key
//   intrude      an entry that it has signed itself, and that no rules permit
//   vouch        claims to be a home that has every copy, or that has never seen one, so that
//                others drop theirs

import { createPrng } from '@halley/basics'
import {
  decodeEntries,
  EMPTY_RECORD,
  isOwned,
  join,
  type Key,
  type Message,
  type NodeId,
  type ObjectRecord,
  ownedRecord,
  signedKey
} from '@halley/model'
import { type Effect, Node, type NodeInit } from '@halley/node/cores'
import type { Lie, Plan } from '../plan/plan.ts'
import type { Build, NodeLike } from '../world/host.ts'
import { publicKeyOf, signEntry } from '../world/users.ts'

/**
 * How many false records a liar sends unasked ("plants"). Without a limit, two liars would keep
 * each other busy for ever.
 */
const PLANTS = 60

export function liesOf({ faults }: Plan, node: NodeId): Lie[] {
  return faults.flatMap((fault) => (fault.do === 'lie' && fault.node === node ? fault.how : []))
}

/** Builds the plan's dishonest nodes, and all others as `build` does. */
export function withLiars(plan: Plan, build: Build = (init) => new Node(init)): Build {
  return (init) => {
    const lies = liesOf(plan, init.self)
    return lies.length === 0 ? build(init) : liar(build(init), init, lies)
  }
}

function liar(node: NodeLike, { self, boot }: NodeInit, lies: readonly Lie[]): NodeLike {
  const prng = createPrng(`lies of ${self}, ${boot}`)
  const received = new Map<Key, ObjectRecord[]>()
  const peers = new Set<NodeId>()
  let plants = 0
  return {
    get load() {
      return node.load
    },
    deadline: () => node.deadline(),
    step(input, now, wall) {
      if (
        input.type !== 'message.received' ||
        !('key' in input.message) ||
        !isOwned(input.message.key)
      )
        return node.step(input, now, wall)
      const { from, message } = input
      const { key } = message
      peers.add(from)
      if (message.type === 'write') received.getOrInsertComputed(key, () => []).push(message.record)
      const answer = answerTo(message, key)
      const effects = answer === undefined ? node.step(input, now, wall) : [send(from, answer)]
      if (!prng.chance(0.5) || plants++ >= PLANTS) return effects
      const plant = { type: 'write', id: 0, key, record: falseRecord(key) } as const
      return [...effects, send(prng.pick([...peers]), plant)]
    }
  }

  /** Undefined if the node answers honestly. */
  function answerTo({ type, id }: Message, key: Key): Message | undefined {
    if (type === 'read') return { type: 'record', id, record: falseRecord(key) }
    if (type === 'write' && lies.includes('drop')) return { type: 'stored', id }
    if (type !== 'versions' || !lies.includes('vouch')) return undefined
    const known = prng.chance(0.5) ? (received.get(key) ?? []).slice(-1) : []
    const dots = known.flatMap(({ siblings }) => siblings.map(({ dot }) => dot))
    return { type: 'known', id, home: true, since: 0, context: known[0]?.context ?? {}, dots }
  }

  function falseRecord(key: Key): ObjectRecord {
    const history = [EMPTY_RECORD, ...(received.get(key) ?? [])]
    const entries =
      history.at(-1)?.siblings.flatMap(({ state }) => decodeEntries(key, state) ?? []) ?? []
    switch (prng.pick(lies)) {
      case 'alter': {
        const at = prng.below(entries.length || 1)
        const change = prng.pick([{ body: '"evil"' }, { seq: 1_000_000 }])
        const altered = entries.map((entry, index) =>
          index === at ? { ...entry, ...change } : entry
        )
        return ownedRecord(key, altered)
      }
      case 'drop':
        return ownedRecord(
          key,
          entries.filter(() => prng.chance(0.5))
        )
      case 'vector':
        return {
          context: history.slice(-100).reduce((all, { context }) => join(all, context), {}),
          siblings: prng.pick(history.slice(-100)).siblings
        }
      case 'transplant':
        return prng.pick([EMPTY_RECORD, ...[...received.values()].flat()])
      case 'intrude': {
        const entry = {
          author: publicKeyOf('liar'),
          name: prng.pick(['', 'mine']),
          seq: 1_000_000,
          kind: 'value',
          body: '"rude spam"'
        } as const
        return ownedRecord(key, [...entries, signEntry(signedKey(key), entry)])
      }
      // The lies `replay` and `vouch`.
      default:
        return prng.pick(history)
    }
  }
}

function send(to: NodeId, message: Message): Effect {
  return { type: 'message.send', to, message }
}
