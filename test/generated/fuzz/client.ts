// `npm run fuzz:client`: runs each method of the client against a gateway that sends well-formed
// frames with odd contents (gateway.ts).
//
// Whatever arrives, the client has to change no built-in object, throw nothing but a HalleyError at
// its caller, end each request, show only what an owned key's rules permit, and work again when the
// gateway becomes honest. A seed repeats the frames, but not their timing.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect, parseArgs } from 'node:util'
import { createPrng, type Prng } from '@halley/basics'
import { WebSocketServer } from 'ws'
import {
  type Client,
  createClient,
  HalleyError,
  type OwnedResult,
  type RoomHandle
} from '../../../packages/interfaces/client/src/index.ts'
import {
  AUTHENTIC,
  FINAL,
  honestFrame,
  KEY,
  OWNER,
  oddFrames,
  type Request,
  STRANGER,
  WRITER
} from './gateway.ts'

const { values: options } = parseArgs({
  options: {
    rounds: { type: 'string', default: '20000' },
    seed: { type: 'string', default: String(randomInt(1e9)) }
  }
})

/** Far above the longest wait that a gateway can cause. */
const HANG_MS = 120_000
/**
 * In each round, the gateway gives odd answers to the first `requests` requests, and honest ones
 * afterwards. It closes a connection `ms` after an odd answer.
 */
const ODD = { requests: 5, ms: 100 }

interface Counter {
  add(): number
}

type Watch = AsyncIterable<{ readonly value?: unknown; readonly error?: unknown }>

async function follow<State>(
  watch: Watch & AsyncIterable<State>,
  check?: (state: State) => void
): Promise<void> {
  for await (const state of watch) {
    check?.(state as State)
    if (state.error !== undefined) checkError(state.error)
    else if (state.value === FINAL) return
  }
  assert.fail('the watch has ended without a reason')
}

/** Stays in a room until the gateway is honest, or has sent the client away. */
async function visit(room: RoomHandle): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  room.on('said', (value) => value === FINAL && resolve())
  room.onPeers((peers, { joined, updated, left }) => {
    for (const id of [...peers.map((peer) => peer.id), ...joined, ...updated, ...left])
      assert.equal(typeof id, 'string')
  })
  room.onStatus((status) => {
    if (status === 'left') return reject(room.error)
    assert.equal(typeof room.id, status === 'joined' ? 'string' : 'undefined')
    room.setPresence(status)
    room.emit.say?.()
  })
  await Promise.all([room.ready, promise])
  await room.call.add?.()
}

const USES: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  get: async (client) => {
    const { found, value, context } = await client.get('k')
    assert.deepEqual([found, typeof context], [value !== undefined, 'string'])
  },
  'ordered get': (client) => client.ordered.get('k'),
  set: (client) => client.set('k', 1),
  delete: (client) => client.ordered.delete('k'),
  update: (client) => client.update('k', (_, siblings) => siblings.length, { w: 1 }),
  calls: async (client) => {
    const counter = client.object<Counter>('counter', 'c')
    for (const result of await Promise.allSettled([counter.add(), counter.add(), counter.add()]))
      if (result.status === 'rejected') checkError(result.reason)
  },
  watch: (client) => follow(client.watch('k')),
  'ordered watch': (client) => follow(client.ordered.watch('k')),
  'method watch': (client) => follow(client.object<Counter>('counter', 'c').add.watch()),
  room: (client) => visit(client.room('board', 'b', { presence: 1 })),
  'owned get': async ({ owned }) => {
    const check = ownedChecker()
    for (let count = 0; count < 3; count++) check(await owned.get(KEY))
  },
  'owned watch': ({ owned }) => follow(owned.watch(KEY), ownedChecker()),
  'owned put': ({ owned }) => owned.put(KEY, 'mine'),
  'owned share': ({ owned }) => owned.share(KEY, { banned: [STRANGER.id] })
}

/** Checks the results that one reader gets, in their order. */
function ownedChecker(): (result: OwnedResult) => void {
  let seenOfOwner = 0
  return ({ found, author, seq = 0, value, entries, rules }) => {
    const isSigned = (author: unknown, name: string, seq: number, value: unknown) =>
      AUTHENTIC.some(
        (one) =>
          one.author === author &&
          one.name === name &&
          one.seq === seq &&
          one.body === JSON.stringify(value)
      )
    const isMember = (user: unknown) =>
      user === OWNER.id || (user === WRITER.id && rules.writers?.includes(user))
    assert.ok(!rules.writers?.includes(STRANGER.id), 'the rules are forged')
    assert.ok(
      !found || (isMember(author) && isSigned(author, '', seq, value)),
      'the value is forged'
    )
    for (const { author, name, seq, value } of entries)
      assert.ok(
        (isMember(author) || rules.validator) && isSigned(author, name, seq, value),
        `the entry ${name} is forged`
      )
    assert.ok(seq >= seenOfOwner, 'the value has stepped back')
    if (author === OWNER.id) seenOfOwner = seq
  }
}

function checkError(error: unknown): void {
  if (!(error instanceof HalleyError)) throw error
  assert.deepEqual(
    [typeof error.code, typeof error.message, typeof error.details],
    ['string', 'string', 'object']
  )
}

/**
 * A snapshot of the built-in objects that inherited properties of a JSON value lead to, such as
 * `constructor.prototype`. A later snapshot differs if one was polluted.
 */
function builtIns(): unknown[] {
  const reached = new Set<object>([Object, Array, String, Number, Boolean, Function, Uint8Array])
  const parts: unknown[] = []
  for (const object of reached) {
    parts.push(Object.getPrototypeOf(object))
    for (const name of Reflect.ownKeys(object)) {
      const { value } = Object.getOwnPropertyDescriptor(object, name) ?? {}
      parts.push(name, value)
      if (Object(value) === value) reached.add(value)
    }
  }
  return parts
}

interface Round {
  readonly random: Prng
  readonly frames: string[]
  oddRequests: number
}

const rounds = new Map<string, Round>()
const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
server.on('connection', (socket, { url = '' }) => {
  const round = rounds.get(url.split('/')[1] ?? '')
  if (round === undefined) return socket.terminate()
  socket.on('message', (data) => {
    const request: Request = JSON.parse(String(data))
    if (request.id === undefined) return
    const isOdd = round.oddRequests-- > 0
    const frames = isOdd ? oddFrames(round.random, request) : [honestFrame(request)]
    if (isOdd) setTimeout(() => socket.close(), ODD.ms)
    round.frames.push(...frames)
    for (const frame of frames) socket.send(frame)
  })
})
await once(server, 'listening')
const gateway = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

const intact = builtIns()
const outcomes = new Map<string, number>()

function fail(why: unknown, number = 'unknown'): never {
  for (const frame of rounds.get(number)?.frames ?? []) console.log(`  ${frame.slice(0, 600)}`)
  console.log(`FAILED with seed ${options.seed} in round ${number}: ${inspect(why)}`)
  process.exit(1)
}

process.on('uncaughtException', (error) => fail(error))

async function play(number: string): Promise<void> {
  const random = createPrng(`${options.seed} ${number}`)
  const [name, use] = random.pick(Object.entries(USES))
  const round: Round = { random, frames: [], oddRequests: ODD.requests }
  rounds.set(number, round)
  const who = name.startsWith('owned')
    ? { user: OWNER }
    : random.pick([{}, { user: OWNER }, { jwt: () => 'a.b.c' }])
  const nodes = random.pick([['a'], ['a', 'b']]).map((node) => `${gateway}/${number}/${node}`)
  const client = createClient({ nodes, timeoutMs: 2_000, ...who })
  const hang = setTimeout(() => fail(`${name} hangs`, number), HANG_MS)
  try {
    const outcome = await use(client).then(
      () => 'ok',
      (error) => {
        checkError(error)
        return /^(ANSWER_INVALID|SIGNATURE_INVALID|STEPPED_BACK)$/.test(error.code)
          ? error.code
          : 'other errors'
      }
    )
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
    const now = builtIns()
    assert.ok(
      now.length === intact.length && now.every((part, at) => Object.is(part, intact[at])),
      'a built-in has changed'
    )
  } catch (error) {
    fail(error, number)
  }
  clearTimeout(hang)
  client.close()
  rounds.delete(number)
}

/** Resolves once the process has had nothing to do. */
async function idle(): Promise<void> {
  const before = performance.eventLoopUtilization().idle
  while (performance.eventLoopUtilization().idle === before) await sleep(2)
}

console.log(`seed ${options.seed}`)
// Rounds overlap, because most wait for a timeout or a backoff. With more than the machine can
// serve, they would time out before any answer.
const played: Promise<void>[] = []
for (let number = 0; number < Number(options.rounds); number++) {
  played.push(play(String(number)))
  await idle()
}
await Promise.all(played)
server.close()
console.log(
  `passed: ${[...outcomes]
    .map(([outcome, count]) => `${outcome} ×${count}`)
    .sort()
    .join(', ')}`
)
setTimeout(() => fail('closed clients keep the program running'), HANG_MS).unref()
