// Fuzzes the protocol between nodes: every type of message, sent unasked, and as the answer to the
// node's own questions. The node asks because the fuzzer's hosts are homes of the keys that HTTP
// clients use meanwhile.
import { wallMs } from '@halley/clock'
import {
  decodeMessage,
  encodeMessage,
  type Member,
  type Message,
  ModelError,
  sha256
} from '@halley/model'
import { MESSAGES } from '../../../../packages/dht/model/test/messages.ts'
import { record } from '../../../../packages/dht/model/test/words.ts'
import { HALLEY_PROTOCOL, LARGE_PROTOCOL } from '../../../../packages/dht/network/src/protocol.ts'
import { keyIn, SOURCES } from '../objects.ts'
import { bytes, damaged, isRecord, odd } from '../odd.ts'
import { addressOf, type Host } from '../peers.ts'
import type { Prepare, Turn } from '../session.ts'
import { Gone, type Wire } from '../wire.ts'
import { GroupMessages } from './groups.ts'
import { proofOf } from './http.ts'

type Type = Message['type']

/**
 * The codec's tests have a message of each type and form. Writes are added, because what they store
 * is met again by later requests.
 */
const SAMPLES: readonly Message[] = [
  ...MESSAGES.map(([, message]) => message),
  ...[
    '{a1} a1=x!get',
    '{b2} b2=x!get/3.2.2',
    '{a2 b1} a2=x!get b1=y!get',
    '{a3 c1@900} a3=x c1=†'
  ].flatMap((text) =>
    Array<Message>(3).fill({ type: 'write', id: 1, key: 'k', record: record(text) })
  )
]

const ANSWERS: Partial<Record<Type, Type>> = {
  request: 'response',
  confirm: 'confirmed',
  read: 'record',
  'read-many': 'records',
  write: 'stored',
  ping: 'pong',
  gossip: 'gossiped',
  compare: 'sums',
  list: 'listing',
  lease: 'leased',
  watch: 'present',
  versions: 'known',
  end: 'ended',
  fetch: 'source',
  inquiry: 'report'
}

/**
 * How many of the node's own messages are kept to be sent back. They are useful because they have
 * its real actors, counters and digests.
 */
const REPLAYED = 200
/** A member of the ring that does not exist. */
const GHOST = 'constructor'

export const node: Prepare = async (session, peers) => {
  const links = new Map<Host, Wire>()
  const heard: Message[] = []
  const groups = new GroupMessages()
  const memberIds = peers.steady.map(({ peerId }) => peerId.toString())
  let nodeId = ''

  /** Reads a stream to its end, and answers the node's questions. */
  async function serve(turn: Turn, wire: Wire, host: Host): Promise<void> {
    const { random } = turn
    links.set(host, wire)
    for (;;) {
      const frame = await wire.readFrame(Number.POSITIVE_INFINITY)
      // An empty frame is a receipt, which says only that the node is waiting for the end of a
      // frame.
      if (frame.length === 0) continue
      const question = decodeMessage(frame)
      turn.reached(question.type)
      if (question.type === 'ordered') groups.hear(turn, question.body)
      heard[heard.length < REPLAYED ? heard.length : random.below(REPLAYED)] = question
      if (ANSWERS[question.type] === undefined) continue
      const harmless = session.round % 3 === 0 ? harmlessAnswer(question) : undefined
      if (harmless !== undefined) {
        send(turn, wire, harmless, false)
        continue
      }
      // Some questions get no answer, and some get two.
      for (let count = random.chance(0.9) ? 1 : random.pick([0, 2]); count > 0; count--)
        send(turn, wire, answerTo(turn, question, host), random.chance(0.5))
    }
  }

  function send(turn: Turn, wire: Wire, valid: Message, isOdd: boolean): void {
    const { random, place } = turn
    // A list of members contains addresses, so it is mutated only in a network namespace.
    if (!isOdd || (!place.isSealed && 'members' in valid))
      return wire.writeFrame(encodeMessage(valid), valid)
    // The encoder and the decoder refuse most mutations. Those that pass both are the ones that
    // reach the cores.
    for (;;) {
      const intact = encoded(odd(random, valid, true))
      if (intact === undefined) continue
      const frame = place.isSealed && random.chance(0.1) ? damaged(random, intact) : intact
      const message = decoded(frame)
      const isWanted =
        message === undefined
          ? random.chance(0.1)
          : !('members' in message) || message.members.every(keepsRing)
      if (isWanted) return wire.writeFrame(frame, message)
    }
  }

  /**
   * Whether the record of a member may be sent without ruining the ring. An admitted peer can
   * change the ring permanently: it can remove the node, outweigh it with members that do not
   * exist, and pin a member's record with the highest stamp. Later rounds would then reach little.
   */
  function keepsRing({ id, status, stamp, weight }: Member): boolean {
    if (memberIds.includes(id)) return stamp <= session.round + 1 && weight < 4
    if (id === nodeId) return status === 'joined'
    return status === 'left' || (id === GHOST && weight === 1)
  }

  function answerTo(turn: Turn, question: Message, host: Host): Message {
    const { random } = turn
    const type = random.chance(0.85)
      ? ANSWERS[question.type]
      : random.pick(['failed', random.pick(SAMPLES).type])
    const op = question.type === 'request' && random.chance(0.8) ? question.request.op : undefined
    const fitting = [...SAMPLES, ...heard].filter(
      (one) =>
        one.type === type &&
        (one.type !== 'response' || !one.response.ok || (op ?? one.response.op) === one.response.op)
    )
    const key = 'key' in question ? question.key : keyIn(turn)
    const answer = { ...fitted(turn, random.pick(fitting), host, key), id: question.id }
    if (answer.type !== 'sums' || question.type !== 'compare') return answer
    return { ...answer, parts: question.regions.map(() => bytes(random, random.pick([0, 192]))) }
  }

  /** Replaces the made-up names in a sample by some that mean something to this node. */
  function fitted(turn: Turn, sample: Message, host: Host, key: string): Message {
    const { random } = turn
    const source = random.pick(SOURCES)
    const timers = [
      {
        name: random.pick(['tick', 'replicas']),
        due: wallMs(),
        every: 5_000,
        on: random.pick(['primary', 'replica'])
      }
    ]
    const anyId = () => random.pick([...memberIds, nodeId || GHOST, GHOST])
    const members = peers.steady.map((member) => ({
      ...{
        id: member.peerId.toString(),
        status: random.chance(0.9) ? 'joined' : 'left',
        weight: 1
      },
      ...{ stamp: session.round + 1, zone: 'a', addresses: [addressOf(member)] }
    }))
    const fits: Readonly<Record<string, (value: unknown) => unknown>> = {
      failure: (failure) => failure,
      key: () => key,
      keys: (keys) => (keys as string[]).map(() => keyIn(turn)).sort(),
      caller: (caller) => ({ ...(fit(caller) as object), id: host.peerId.toString() }),
      proof: () => proofOf(random, key),
      code: (code) =>
        isRecord(code)
          ? {
              ...code,
              source,
              hash: sha256(source),
              handlers: source.match(/\b(on[A-Z]\w+|selectReplicas)/g)
            }
          : /^\/\//.test(String(code))
            ? source
            : code,
      siblings: (siblings) =>
        (fit(siblings) as object[]).map((one) =>
          'code' in one && random.chance(0.5)
            ? { ...one, timers, expiresAt: wallMs() + 60_000 }
            : one
        ),
      hint: anyId,
      coordinator: anyId,
      partitions: () => 4_096,
      members: () => [
        ...members,
        ...[nodeId, GHOST]
          .filter((id) => id !== '' && random.chance(0.3))
          .map((id) => ({ ...members[0], id, status: 'joined' }))
      ],
      wall: wallMs,
      writtenAt: wallMs,
      expiresAt: () => wallMs() + 2_000
    }
    const fit = (value: unknown): unknown => {
      if (Array.isArray(value)) return value.map(fit)
      if (!isRecord(value)) return value
      const fields = Object.entries(value)
      return Object.fromEntries(
        fields.map(([name, field]) => [
          name,
          (Object.hasOwn(fits, name) ? fits[name]! : fit)(field)
        ])
      )
    }
    return fit(sample) as Message
  }

  for (const protocol of [HALLEY_PROTOCOL, LARGE_PROTOCOL])
    await peers.answer('node', protocol, serve)
  return {
    marks: [
      ...[
        'response',
        'record',
        'stored',
        'pong',
        'known',
        'present',
        'failed',
        'read',
        'write',
        'ping'
      ],
      ...['found', 'joined', 'appended', 'answer'],
      ...(session.protocols.includes('http') ? ['request'] : []),
      ...(session.setup.placement === 'ring' ? ['gossip', 'gossiped'] : [])
    ],
    helper: 'http',
    turns: 16,
    async talk(turn, target, number) {
      const { random } = turn
      const host = random.pick(peers.steady)
      nodeId = target.id
      if (links.get(host)?.isOver !== false || random.chance(0.05)) {
        const opened = Promise.withResolvers<void>()
        const protocol = random.chance(0.9) ? HALLEY_PROTOCOL : LARGE_PROTOCOL
        // The stream outlasts this turn.
        session.answer('node', async (long) =>
          serve(long, await peers.open(long, target, protocol, host).finally(opened.resolve), host)
        )
        await opened.promise
        await turn.pause()
      }
      const wire = links.get(host)
      if (wire === undefined) throw new Gone('no stream')
      for (let count = 0; count < 20; count++) {
        const isReplay = heard.length > 0 && random.chance(0.3)
        const sample = isReplay
          ? random.pick(heard)
          : SAMPLES[(number * 20 + count) % SAMPLES.length]!
        const message =
          isReplay && !('members' in sample || 'caller' in sample)
            ? sample
            : fitted(turn, sample, host, keyIn(turn))
        send(turn, wire, { ...message, id: random.below(10_000) }, true)
      }
      for (let count = 0; count < 5; count++)
        send(turn, wire, groups.next(turn, host.peerId.toString(), nodeId), false)
      if (random.chance(0.03)) wire.write(bytes(random, 6))
      await turn.pause()
    }
  }
}

/**
 * The answer in every third round. It accepts writes, has no records, and declines to coordinate,
 * so that requests by other protocols succeed.
 */
function harmlessAnswer({ type, id }: Message): Message | undefined {
  if (type === 'write') return { type: 'stored', id }
  if (type === 'read') return { type: 'record', id, record: { context: {}, siblings: [] } }
  if (type !== 'request') return undefined
  return {
    type: 'response',
    id,
    response: { ok: false, failure: { code: 'CLOCK_OFF', message: 'ask another node' } }
  }
}

function encoded(message: Message): Uint8Array | undefined {
  try {
    return encodeMessage(message)
  } catch {
    return undefined
  }
}

function decoded(frame: Uint8Array): Message | undefined {
  try {
    return decodeMessage(frame)
  } catch (error) {
    if (error instanceof ModelError) return undefined
    throw error
  }
}
