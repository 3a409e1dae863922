// Calls that come together run as a batch. Whatever they do, the result has to be that of the same
// calls made one at a time.
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type {
  CallOptions,
  HalleyError,
  Value
} from '../../../packages/interfaces/library/src/index.ts'
import { classCode, MERGING } from '../../support/class-code.ts'
import { Nodes } from '../../support/ordered-nodes.ts'

const METHODS = `count = 0
  users: string[] = []
  add() { comet.log('add ' + this.count); this.users.push(comet.caller.user ?? ''); return ++this.count }
  read() { return [this.count, this.users] }
  throws() { this.count += 1000; comet.log('about to throw'); throw new Error('no') }
  recurses(): number { this.count += 1000; return this.recurses() + 1 }
  refused() { this.count += 1000; comet.log('about to be refused'); comet.webhook('nowhere') }
  fresh() { return ++seen }
  ends() { comet.deleteSelf() }`

const ROWS = `put(key: string) { comet.rows.put(key, this.count); return comet.rows.count() }
  putRefused(key: string) { comet.rows.put(key, 0); comet.webhook('nowhere') }`

type Call = readonly [method: string, args?: Value[], options?: CallOptions]

const as = (user: string): Call => ['add', [], { actAs: { user } }]

/**
 * Calls that succeed, between calls that fail in different ways, and one that deletes the instance.
 */
const MIXED: readonly Call[] = [
  as('ann'),
  ['fresh'],
  ['throws'],
  as('bob'),
  ['read'],
  ['fresh'],
  ['refused'],
  ['add'],
  ['unknown'],
  ['recurses'],
  ['add', [1]],
  ['read'],
  ['ends'],
  as('cy'),
  ['read']
]

const WITH_ROWS: readonly Call[] = [
  ['put', ['a']],
  ['put', ['b']],
  ['putRefused', ['c']],
  ['put', ['d']],
  ['add'],
  ['put', ['a']]
]

describe('a batch of calls', () => {
  const nodes = new Nodes({ n: 1, r: 1, w: 1 })
  const total = (name: string): number => nodes.at('a').status().counters[name] ?? 0

  before(async () => {
    await nodes.start('a')
    for (const [name, members] of Object.entries({ ordered: ROWS, merging: MERGING })) {
      const code = await classCode(
        `let seen = 0\nexport default class Sample { ${METHODS}\n${members} }`
      )
      await nodes.at('a').classes.deploy(name, { code })
    }
  })
  after(() => nodes[Symbol.asyncDispose]())

  /** What the callers see, and what the instance logs. */
  async function observe(name: string, id: string, calls: readonly Call[], together: boolean) {
    const node = nodes.at('a')
    await node.classes.call(name, id, 'add')
    // With a key, a call that a slow node sends again does not run twice, even if it changes
    // nothing.
    const call = ([method, args, options]: Call, at: number) =>
      node.classes
        .call(name, id, method, args, { ...options, idempotencyKey: `${name} ${id} ${at}` })
        .then(
          ({ value, usage }) => ({ value, instructions: usage.instructions }),
          ({ code, message }: HalleyError) => ({ code, message })
        )
    const results = []
    if (together) results.push(...(await Promise.all(calls.map(call))))
    else for (const [at, one] of calls.entries()) results.push(await call(one, at))
    const { lines } = (name === 'merging' ? node : node.ordered).logs(`${name}/${id}`)
    return { results, lines: lines.map(({ event, method, text }) => `${event} ${method}: ${text}`) }
  }

  for (const [what, name, calls] of [
    ['an ordered instance', 'ordered', MIXED],
    ['its rows', 'ordered', WITH_ROWS],
    ['an always-writable instance', 'merging', MIXED]
  ] as const)
    it(`does to ${what} what the calls do one at a time`, async () => {
      const alone = await observe(name, `alone ${what}`, calls, false)
      const batched = total('batchedInvocations')
      assert.deepEqual(await observe(name, `together ${what}`, calls, true), alone)
      assert.ok(total('batchedInvocations') > batched)
      assert.deepEqual(
        alone.lines.filter((line) => !line.startsWith('call ')),
        []
      )
    })

  it('gives each call its own revision, and counts it', async () => {
    const node = nodes.at('a')
    const { revision = 0 } = await node.classes.call('ordered', 'busy', 'add')
    const [calls, failedCalls] = [total('methodCalls'), total('failedMethodCalls')]
    const results = await Promise.all(
      Array.from({ length: 100 }, () => node.classes.call('ordered', 'busy', 'add'))
    )
    await assert.rejects(node.classes.call('ordered', 'busy', 'throws'), { code: 'METHOD_THREW' })
    assert.deepEqual(
      [total('methodCalls') - calls, total('failedMethodCalls') - failedCalls],
      [101, 1]
    )
    for (const [at, result] of results.entries()) {
      assert.equal(result.value, at + 2)
      assert.ok((result.revision ?? 0) > (results[at - 1]?.revision ?? revision))
    }
    const stored = await node.ordered.inspect('ordered/busy')
    assert.equal(stored.revision, results.at(-1)?.revision)
  })

  it('keeps the calls of different instances apart, also in the entries that they share', async () => {
    const node = nodes.at('a')
    const ids = Array.from({ length: 40 }, (_, at) => `shared ${at}`)
    const last = new Map<string, { value: unknown; revision?: number }>()
    for (const id of ids) last.set(id, await node.classes.call('ordered', id, 'add'))
    // Some instances are called once, some often, and some fail in between.
    const calls = Array.from({ length: 400 }, (_, at) => ({
      id: ids[(at * at) % 37] as string,
      method: at % 7 === 3 ? 'throws' : at % 5 === 0 ? 'put' : 'add'
    }))
    const results = await Promise.allSettled(
      calls.map(({ id, method }, at) =>
        node.classes.call('ordered', id, method, method === 'put' ? [`row ${at}`] : [])
      )
    )
    const counts = new Map(ids.map((id) => [id, { add: 1, put: 0 }]))
    const revisions = []
    for (const [at, result] of results.entries()) {
      const { id, method } = calls[at]!
      assert.equal(result.status, method === 'throws' ? 'rejected' : 'fulfilled')
      if (result.status === 'rejected') continue
      assert.equal(result.value.value, ++counts.get(id)![method as 'add' | 'put'])
      assert.ok(result.value.revision! > last.get(id)!.revision!)
      last.set(id, result.value)
      revisions.push(result.value.revision)
    }
    assert.ok(new Set(revisions).size < revisions.length, 'no entry was shared')
    await nodes.stop('a')
    await nodes.start('a')
    for (const id of ids) {
      const { value, revision } = await nodes.at('a').classes.call('ordered', id, 'read')
      assert.deepEqual(
        [(value as number[])[0], revision],
        [counts.get(id)!.add, last.get(id)!.revision]
      )
    }
  })

  it('names an argument that the sandbox refuses as its caller knows it', async () => {
    await assert.rejects(
      nodes.at('a').classes.call('ordered', 'odd', 'put', [{ a: [0, Number.NaN] }]),
      {
        code: 'VALUE_INVALID',
        message: 'put: arguments[0].a[1] is NaN, which is not a value'
      }
    )
  })

  it('keeps a chain of calls in one batch', async () => {
    const node = nodes.at('a')
    await node.classes.call('ordered', 'chain', 'add')
    const batched = total('batchedInvocations')
    const options = (at: number) => ({
      idempotencyKey: `k${at}`,
      ...(at > 0 && { after: `k${at - 1}` })
    })
    const results = await Promise.all(
      [0, 1, 2, 3].map((at) => node.classes.call('ordered', 'chain', 'add', [], options(at)))
    )
    assert.deepEqual(
      results.map(({ value }) => value),
      [2, 3, 4, 5]
    )
    assert.ok(total('batchedInvocations') > batched)
    assert.equal((await node.classes.call('ordered', 'chain', 'add', [], options(1))).value, 3)
  })

  it('counts no error for an attempt that is out of turn', async () => {
    const { classes, activity } = nodes.at('a')
    const errors = async () => [
      total('failedMethodCalls'),
      (await activity.summary('ordered')).methods.find(({ name }) => name === 'add')?.errors
    ]
    const add = (options: CallOptions) => classes.call('ordered', 'attempts', 'add', [], options)
    await add({})
    const earlier = await errors()
    await assert.rejects(add({ idempotencyKey: 'second', after: 'first' }), {
      code: 'PRECONDITION_FAILED'
    })
    assert.deepEqual(await errors(), earlier)
  })

  it('is formed by the gets of a single ordered object, too', async () => {
    const { ordered } = nodes.at('a')
    await ordered.put('single', { code: 'export default { n: 0, onGet() { return ++this.n } }' })
    const batched = total('batchedInvocations')
    const results = await Promise.all([1, 2, 3].map(() => ordered.get('single')))
    assert.deepEqual(
      results.map(({ value }) => value),
      [1, 2, 3]
    )
    assert.ok(total('batchedInvocations') > batched)
  })
})
