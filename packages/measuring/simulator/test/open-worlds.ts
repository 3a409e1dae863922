// Scripted worlds of an open network, one for each of its defences. Drawn plans seldom reach these:
// they are too short for the rules that depend on how long a node has been there (probation and
// tenures), and their nodes do not lie about guarded objects or groups. Each world throws if its
// promise is broken, and catches planted faults (mutations/table.ts).
import assert from 'node:assert/strict'
import {
  decodeValue,
  encodeValue,
  type Key,
  MEETING_MS,
  type Message,
  type NodeId,
  type ObjectRecord,
  orderedKey,
  TRANSITION_MS
} from '@halley/model'
import { decodePacket, type Effect, encodePackets, type Input, Node } from '@halley/node/cores'
import { createSimulation, type Simulation } from '../src/scenario.ts'

const KEY = 'key'
const KEYS = Array.from({ length: 20 }, (_, at) => `key ${at}`)
const GENUINE = { by: 'owner' }
const FORGED = { by: 'stranger' }

/** Code that guards an object: its onUpdate refuses every change. */
const GUARD = JSON.stringify({ program: 'stubborn' })

/**
 * What a modified node sends in place of handling the input. Undefined if it handles it honestly.
 */
type Lie = (input: Input) => readonly (readonly [to: NodeId, message: Message])[] | undefined

class OpenWorld {
  readonly simulation: Simulation
  readonly lies = new Map<NodeId, Lie>()

  constructor(nodes: number, probationMs = 20_000) {
    const options = { isOpenNetwork: true, limitsCopies: true, probationMs, orderedGroups: 1 }
    this.simulation = createSimulation({ nodes, options }, (init) => {
      const node = new Node(init)
      const step = node.step.bind(node)
      node.step = (input, now, wall) =>
        this.lies
          .get(init.self)?.(input)
          ?.map(([to, message]): Effect => ({ type: 'message.send', to, message })) ??
        step(input, now, wall)
      return node
    })
    this.simulation.advance(30_000)
  }

  /** Stores an object. Returns the nodes with a copy, and the others. */
  put(key: Key, guard: { code?: string } = {}, through = 'n0') {
    const { simulation } = this
    assert.ok(
      simulation.answer(simulation.put(through, { key, value: encodeValue(GENUINE), ...guard })).ok
    )
    simulation.advance(key === GROUP_KEY ? 10_000 : 100)
    const homes = simulation.nodes.filter(
      (node) => simulation.copy(node, key).record.siblings.length > 0
    )
    return { homes, others: simulation.nodes.filter((node) => !homes.includes(node)) }
  }

  /** The values that a get finds, or the code of its failure. */
  get(node: NodeId, key: Key): unknown {
    const response = this.simulation.answer(this.simulation.get(node, { key }))
    if (!response.ok) return response.failure.code
    return response.op === 'get' && response.replies.map(({ value }) => decodeValue(value))
  }

  join(count: number, via: NodeId): NodeId[] {
    const newcomers = Array.from({ length: count }, (_, at) => `m${at}`)
    for (const node of newcomers) this.simulation.join(node, { via })
    return newcomers
  }

  /**
   * The liar repeats the message for longer than a node takes to ask others about it. A request of
   * its own client sets it off.
   */
  insist(liar: NodeId, victims: readonly NodeId[], message: Message): void {
    this.lies.set(liar, ({ type }) =>
      type === 'client.request' ? victims.map((to) => [to, message]) : undefined
    )
    for (let left = 10; left > 0; left--) {
      this.simulation.get(liar, { key: KEY })
      this.simulation.advance(500)
    }
    this.lies.delete(liar)
  }

  /**
   * A record that supersedes the home's copy. Without `born` it names the object's incarnation, as
   * only a former holder can.
   */
  forgery(home: NodeId, changes: { born?: string } = {}): ObjectRecord {
    const { context, siblings } = this.simulation.copy(home, KEY).record
    const dot = { ...siblings[0]!.dot, counter: siblings[0]!.dot.counter + 1 }
    const forged = { ...siblings[0]!, dot, state: encodeValue(FORGED), ...changes }
    return { context: { ...context, [dot.actor]: dot.counter }, siblings: [forged] }
  }
}

const GROUP_KEY = orderedKey(KEY)
/** The incarnation of the object, as guessed by a stranger who has never held a copy. */
const GUESSED = { born: '0123456789abcdef' }

/** All homes of the key have crashed together, and the overlay has forgotten them. */
function afterOutage() {
  const world = new OpenWorld(6)
  const { homes, others } = world.put(KEY)
  for (const home of homes) world.simulation.crash(home)
  world.simulation.advance(MEETING_MS)
  return { world, others }
}

export const OPEN_WORLDS: Readonly<Record<string, () => void>> = {
  'a key stays taken while all its homes are down'() {
    const { world, others } = afterOutage()
    for (const node of others) assert.equal(world.get(node, KEY), 'READ_QUORUM_UNMET')
  },

  'a key stays taken when all that saw its homes go have left'() {
    const { world, others } = afterOutage()
    const newcomers = world.join(3, others[0]!)
    world.simulation.advance(45_000)
    for (const node of others) world.simulation.stop(node, { leave: true })
    world.simulation.advance(MEETING_MS)
    for (const node of newcomers) assert.equal(world.get(node, KEY), 'READ_QUORUM_UNMET')
  },

  'a stranger cannot write over a guard'() {
    const world = new OpenWorld(4)
    const { homes, others } = world.put(KEY, { code: GUARD })
    world.insist(others[0]!, homes, {
      type: 'write',
      id: 1,
      key: KEY,
      record: world.forgery(homes[0]!, GUESSED)
    })
    assert.deepEqual(world.get(homes[0]!, KEY), [GENUINE])
  },

  'a node that once had a copy cannot write over a guard later'() {
    const world = new OpenWorld(4)
    const { homes, others } = world.put(KEY, { code: GUARD })
    world.simulation.advance(TRANSITION_MS)
    world.insist(others[0]!, homes, {
      type: 'write',
      id: 1,
      key: KEY,
      record: world.forgery(homes[0]!)
    })
    assert.deepEqual(world.get(homes[0]!, KEY), [GENUINE])
  },

  'a home that brings in a rival is outvoted, whatever its clock says'() {
    for (const skew of [-10_000, 10_000]) {
      const world = new OpenWorld(4)
      const { homes, others } = world.put(KEY, { code: GUARD })
      const forged = world.forgery(homes[0]!, GUESSED).siblings[0]!
      const dot = { actor: 'a'.repeat(16), counter: 1 }
      const rival = { ...forged, dot, writtenAt: forged.writtenAt + skew }
      const record = { context: { [dot.actor]: dot.counter }, siblings: [rival] }
      world.insist(homes[0]!, homes.slice(1), { type: 'write', id: 1, key: KEY, record })
      // A get returns both siblings. The last one counts as the object's value.
      for (const node of [...homes, ...others])
        assert.deepEqual(world.get(node, KEY), [FORGED, GENUINE])
    }
  },

  'a stranger cannot answer a read in place of slow homes'() {
    const { homes, others } = new OpenWorld(4).put(KEY)
    const [reader, ...holders] = homes as [NodeId, ...NodeId[]]
    // The reader misses the put, so that it also asks nodes that are no homes.
    const world = new OpenWorld(4)
    world.lies.set(reader, (input) =>
      input.type === 'message.received' && input.message.type === 'write' ? [] : undefined
    )
    world.put(KEY, { code: GUARD }, holders[0])
    const record = world.forgery(holders[0]!, GUESSED)
    world.lies.set(others[0]!, (input) =>
      input.type === 'message.received' && input.message.type === 'read'
        ? [[input.from, { type: 'record', id: input.message.id, record }]]
        : undefined
    )
    for (const home of holders) world.simulation.stall(home, 200)
    assert.deepEqual(world.get(reader, KEY), [GENUINE])
  },

  'a stranger cannot end a group by announcing a later epoch, even during an election'() {
    const world = new OpenWorld(4)
    const { simulation } = world
    const { homes, others } = world.put(GROUP_KEY)
    const [sent] = simulation.events
      .flatMap((event) =>
        event.type === 'sent' && event.message.type === 'ordered' ? event.message : []
      )
      .slice(-1)
    const messages = [{ type: 'find', group: 0, epoch: 7, creates: false }] as const
    const [body] = encodePackets({ ...decodePacket(sent!.body)!, messages })
    for (const home of homes) simulation.crash(home)
    for (const home of homes) simulation.restart(home)
    world.insist(others[0]!, homes, { ...sent!, body: body! })
    assert.deepEqual(world.get(homes[0]!, GROUP_KEY), [GENUINE])
  },

  'a crowd that comes and crashes takes no write along'() {
    const world = new OpenWorld(3, MEETING_MS)
    const crowd = world.join(8, 'n0')
    world.simulation.advance(10_000)
    for (const key of KEYS) world.put(key)
    for (const node of crowd) world.simulation.crash(node, { forGood: true })
    for (const key of KEYS) assert.deepEqual(world.get('n0', key), [GENUINE])
  }
}
