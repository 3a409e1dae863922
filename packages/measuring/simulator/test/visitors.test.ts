// An open network loses no data when short-lived nodes ("visitors" here) join and then go, whether
// they stop or crash. Each defence is also removed once, to show that these runs need it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type ClientRequest,
  type ClientResponse,
  decodeValue,
  encodeValue,
  orderedKey
} from '@halley/model'
import { membersOn, NODE_DEFAULTS, Node } from '@halley/node/cores'
import { forReleaseIf } from '../../../../test/support/release.ts'
import { largeWorld } from '../src/measure/large-world.ts'
import type { Build } from '../src/world/host.ts'

const { probationMs } = NODE_DEFAULTS
const PLAIN = Array.from({ length: 24 }, (_, at) => `plain ${at}`)
const ORDERED = Array.from({ length: 12 }, (_, at) => orderedKey(`ordered ${at}`))
const ALL = [...PLAIN, ...ORDERED]
const CLOCK = { offsetMs: 0, drift: 0 }

/** Three nodes that have stored all keys, and a client that notes each wrong answer. */
function network(seed: string, build?: Build) {
  const problems: string[] = []
  const large = largeWorld({
    seed,
    build,
    reach: 'near',
    node: { isOpenNetwork: true, limitsCopies: true, probationMs, orderedGroups: 8 },
    overlay: { refreshMs: 60_000 },
    presence: { forgetAfterMs: 60_000 },
    listen: (event) => event.type === 'broken' && problems.push(event.message)
  })
  const { world, prng } = large
  const pass = (ms: number, stop?: () => boolean) => world.agenda.run(world.agenda.now + ms, stop)
  const written = new Map<string, { value: number; context: ClientResponse & { ok: true } }>()
  const askAll = (keys: string[], through: string[], requestOf: (key: string) => ClientRequest) => {
    const answers = new Map<string, ClientResponse>()
    for (const key of keys)
      world.ask(prng.pick(through), 'client', requestOf(key), {
        answered: (response) => answers.set(key, response),
        broken: () => {}
      })
    pass(20_000, () => answers.size === keys.length)
    return answers
  }
  let value = 0
  const write = (keys: string[], through: string[]) => {
    value++
    const answers = askAll(keys, through, (key) => {
      const context = written.get(key)?.context.context
      return { op: 'put', key, value: encodeValue(value), ...(context && { context }) }
    })
    for (const [key, answer] of answers)
      if (answer.ok) written.set(key, { value, context: answer })
      else problems.push(`put ${key}: ${answer.failure.code}`)
  }
  const read = (through: string[], { mayFail = false, keys = ALL } = {}) => {
    for (const [key, answer] of askAll(keys, through, (key) => ({ op: 'get', key }))) {
      if (!answer.ok && mayFail) continue
      const got = !answer.ok
        ? answer.failure.code
        : answer.op === 'get' && answer.replies.map(({ value }) => decodeValue(value))
      if (String(got) !== String(written.get(key)?.value))
        problems.push(`get ${key}: ${String(got) || 'not found'}`)
    }
  }
  const stable = [large.grow(), large.grow(), large.grow()]
  pass(2_000)
  write(ALL, stable)
  const holds = (node: string) =>
    world.host(node).disk.state.keys + membersOn(world.host(node).disk.order)
  const grow = (count: number) => Array.from({ length: count }, () => large.grow())
  return { world, prng, stable, problems, pass, write, read, holds, grow }
}

interface Visit {
  readonly ageMs: number
  readonly ends: 'in turn' | 'together' | 'by a crash'
  /** The keys that are written again while the visitors are there. */
  readonly changes: string[]
}

function visit(seed: string, { ageMs, ends, changes }: Visit, build?: Build): string[] {
  const { world, prng, stable, problems, pass, write, read, grow } = network(seed, build)
  pass(ageMs)
  const visitors = grow(6 + prng.below(8))
  const everyone = [...stable, ...visitors]
  // The new homes have no copies yet. A node that cannot find the old ones must say so.
  pass(200 + prng.below(1_000))
  read(everyone, { mayFail: true })
  pass(40_000)
  write(changes, everyone)
  pass(35_000)
  read(everyone)
  for (const visitor of visitors) {
    if (ends === 'by a crash') world.crash(visitor, true)
    else world.depart(visitor)
    if (ends === 'in turn') pass(60_000, () => !world.host(visitor).isUp)
  }
  pass(5_000)
  read(stable, { mayFail: ends === 'by a crash' })
  pass(90_000)
  read(stable)
  return problems
}

const IN_TURN: Visit = { ageMs: 0, ends: 'in turn', changes: ALL }
const TOGETHER: Visit = { ageMs: 0, ends: 'together', changes: ALL }
const YOUNG_CRASH: Visit = { ageMs: 0, ends: 'by a crash', changes: ORDERED }
const ESTABLISHED_CRASH: Visit = { ageMs: probationMs / 4, ends: 'by a crash', changes: ALL }
const SEEDS = 3

for (const [name, plan] of Object.entries({
  'stop in turn in a young network': IN_TURN,
  'stop together in a young network': TOGETHER,
  'crash in a young network': YOUNG_CRASH,
  'crash in an established network': ESTABLISHED_CRASH
}))
  for (let seed = 1; seed <= SEEDS; seed++)
    test(
      forReleaseIf(seed > 2, `nothing is lost with visitors that ${name}, with seed ${seed}`),
      () => {
        assert.deepEqual(visit(`${seed}`, plan), [])
      }
    )

/**
 * Builds a node with a planted fault: `fault` replaces members of `node.standing`, which tells how
 * far the node trusts new peers with data.
 */
const planted =
  (fault: object): Build =>
  (init) => {
    const node = new Node(init)
    Object.defineProperties(node.standing, Object.getOwnPropertyDescriptors(fault))
    return node
  }

const handsNothingOver: Build = (init) => {
  const node = new Node(init)
  const step = node.step.bind(node)
  node.step = (input, ...time) =>
    input.type === 'placement.leave' ? [{ type: 'placement.left', left: 0 }] : step(input, ...time)
  return node
}

for (const [fault, build, plan, symptom] of [
  ['hands nothing over', handsNothingOver, TOGETHER, /get plain/],
  [
    'drops its copies for new homes',
    planted({ hasProved: () => true }),
    YOUNG_CRASH,
    /get plain.*(not found|READ_QUORUM_UNMET)/
  ],
  ['moves its groups to new homes', planted({ hasProved: () => true }), YOUNG_CRASH, /NO_MAJORITY/],
  [
    'lets newcomers store at once',
    planted({ isEstablished: false }),
    ESTABLISHED_CRASH,
    /get plain/
  ],
  [
    'believes new homes that know nothing',
    planted({ isNew: () => false, hasProved: () => false }),
    IN_TURN,
    /not found/
  ]
] as const)
  test(`a node that ${fault} is caught [release]`, () => {
    const problems = ['1', '2'].flatMap((seed) => visit(seed, plan, build))
    assert.match(problems.join('\n'), symptom)
  })

test('a newcomer stores after its probation, a visitor never, and groups follow once the newcomer has proved itself', () => {
  const { world, stable, problems, pass, write, read, holds, grow } = network('roles')
  pass(probationMs / 4)
  const [newcomer] = grow(1) as [string]
  world.add('visitor', [newcomer], CLOCK, false, { options: { isVisitor: true } })
  pass(probationMs - 10_000)
  write(ALL, [newcomer, 'visitor'])
  assert.equal(holds(newcomer), 0)
  pass(60_000)
  const copies = () => stable.map((node) => world.host(node).disk.state.keys)
  assert.ok(holds(newcomer) > 0)
  assert.deepEqual([membersOn(world.host(newcomer).disk.order), copies()], [0, [24, 24, 24]])
  pass(probationMs + 60_000)
  assert.ok(membersOn(world.host(newcomer).disk.order) > 0)
  assert.equal(
    copies().reduce((a, b) => a + b, world.host(newcomer).disk.state.keys),
    3 * PLAIN.length
  )
  read([...stable, newcomer, 'visitor'])
  assert.deepEqual([holds('visitor'), problems], [0, []])
})

test('a shortage of homes ends the probation of the newcomer that has waited longest', () => {
  const { world, stable, problems, pass, read, holds, grow } = network('shortage')
  pass(probationMs / 4)
  const [first] = grow(1) as [string]
  pass(probationMs / 2)
  const [second] = grow(1) as [string]
  pass(10_000)
  world.crash(stable[0] as string, true)
  pass(120_000)
  assert.ok(holds(first) > PLAIN.length)
  read([first, second])
  assert.deepEqual([holds(second), problems], [0, []])
})

for (const gapMs of [0, 300, 5_000])
  test(`all homes can leave, ${gapMs} ms apart, while their successors are on probation`, () => {
    const { world, stable, problems, pass, write, read, grow } = network(`succession ${gapMs}`)
    pass(probationMs / 4)
    const newcomers = grow(3)
    pass(5_000)
    for (const home of stable) {
      world.depart(home)
      pass(gapMs)
    }
    pass(60_000, () => stable.every((home) => !world.host(home).isUp))
    pass(15_000)
    read(newcomers)
    write(ALL, newcomers)
    assert.deepEqual(problems, [])
  })

test('no object is "not found" while most of its homes hand it over', () => {
  for (const seed of ['1', '2', '3']) {
    const { world, stable, problems, pass, write, read, grow } = network(`handover ${seed}`)
    const passing = grow(7)
    pass(probationMs + 60_000)
    write(ALL, stable)
    for (const node of passing) world.depart(node)
    for (let round = 0; round < 10; round++) read(stable, { mayFail: true, keys: PLAIN })
    // While nodes stop, a read may briefly be stale, and return the first value.
    assert.deepEqual(
      problems.splice(0).filter((problem) => !/^get .*: 1$/.test(problem)),
      []
    )
    pass(60_000, () => passing.every((node) => !world.host(node).isUp))
    read(stable, { keys: PLAIN })
    assert.deepEqual(problems, [])
  }
})

test('newcomers that have replaced crashed homes do not say that their objects are gone', () => {
  const { world, stable, problems, pass, read, grow } = network('replaced')
  pass(probationMs / 4)
  const newcomers = grow(3)
  pass(20_000)
  for (const home of stable) world.crash(home)
  pass(14_000)
  // They have found each other before the last home fell silent.
  for (const one of newcomers)
    for (const other of newcomers) if (one < other) world.presence.connect(one, other)
  pass(6_000)
  read(newcomers, { mayFail: true, keys: PLAIN })
  assert.deepEqual(problems, [])
})

test('the copies of a young node that falls silent are restored within seconds', () => {
  const lacking = (build?: Build) => {
    const { world, stable, pass, grow } = network('silent', build)
    const [silent = '', ...others] = [...grow(3), ...stable]
    pass(30_000)
    // Old copies would hide the loss, so the keys are new.
    const keys = PLAIN.map((key) => `new ${key}`)
    for (const key of keys)
      world.ask(
        silent,
        'client',
        { op: 'put', key, value: encodeValue(1) },
        { answered() {}, broken() {} }
      )
    pass(5_000)
    world.host(silent).stall(60_000)
    pass(7_000)
    const holders = (key: string) =>
      others.filter((node) => world.host(node).disk.copy(key).record.siblings.length > 0)
    return keys.filter((key) => holders(key).length < 3).length
  }
  assert.equal(lacking(), 0)
  assert.ok(lacking(planted({ mayVanish: () => false })) > 0)
})

test('an object that is deleted while old copies are kept does not return with them', () => {
  // Until the crashed homes are given up, no node can say that their keys are free.
  const impatient: Build = (init) =>
    new Node({ ...init, options: { ...init.options, outageMs: 60_000 } })
  const { world, stable, pass, grow } = network('deleted', impatient)
  const visitors = grow(12)
  pass(30_000)
  const ask = (request: ClientRequest) => {
    let answer: ClientResponse | undefined
    world.ask(stable[0] as string, 'client', request, {
      answered: (response) => (answer = response),
      broken: () => {}
    })
    pass(20_000, () => answer !== undefined)
    return answer
  }
  for (const key of PLAIN) assert.ok(ask({ op: 'delete', key })?.ok)
  pass(60_000)
  for (const visitor of visitors) world.crash(visitor, true)
  pass(120_000)
  for (const key of PLAIN) {
    const answer = ask({ op: 'get', key })
    assert.deepEqual(answer?.ok && answer.op === 'get' ? answer.replies : answer, [])
  }
})

test('every object is found while the network grows tenfold, and as the probation ends [release]', () => {
  const { world, stable, problems, pass, write, read, grow } = network('growth', (init) => {
    return new Node({
      ...init,
      options: { ...init.options, probationMs: 100_000, standInAfterMs: 50_000 }
    })
  })
  const keys = Array.from({ length: 90 }, (_, at) => `grown ${at}`)
  grow(12)
  pass(5_000)
  write(keys, stable)
  pass(110_000)
  grow(135)
  pass(100_000)
  for (const ms of [200, 500, 1_000, 5_000, 10_000, 60_000]) {
    pass(ms)
    read([...world.hosts.keys()], { keys })
  }
  assert.deepEqual(problems, [])
})
