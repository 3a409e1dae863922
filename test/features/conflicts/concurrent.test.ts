// Tests the rules for concurrent changes where the order matters, or an upgrade fails. The tests in
// crossing/ have the changes that commute.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createOperatorKey } from 'halley'
import { send, twoSides } from '../../support/two-sides.ts'

interface Answer {
  readonly release: number
  readonly marks: string[]
}

const MERGE = `onMerge(all) { this.marks = [...new Set(all.flatMap(({ state }) => state.marks))].sort() }`

/**
 * The timer `end` deletes the object, and `first` sets the timer `second`. Each timer but `idle`
 * adds its name to `marks`, the list that shows which events have taken effect.
 */
const code = (release: number, ...more: string[]) => `export default {
  marks: [],
  onPut() { comet.setTimer('end', { after: '1h' }) },
  onGet() { return { release: ${release}, marks: this.marks } },
  onUpdate(incoming) {
    const { mark, set = {}, clear, lifetime } = incoming
    if (mark) this.marks.push(mark)
    for (const name in set) comet.setTimer(name, set[name])
    if (clear) comet.clearTimer(clear)
    if (lifetime) this.replication = { lifetime }
  },
  onTimer({ name }) {
    if (name === 'end') comet.deleteSelf()
    if (name === 'first') comet.setTimer('second', { after: '10m' })
    if (name !== 'idle') this.marks.push(name)
  },
  ${more.join(',\n')}
}`

/**
 * Creates the object on two nodes, `left` and `right`, which `split` cuts off from each other. An
 * answer such as `1: a b` is the code's release and the marks.
 */
async function objectWith(source: string, options = {}) {
  const k = await twoSides(undefined)
  await k.left.put('k', { code: source, ...options })
  return {
    ...k,
    /** Ends the partition. The times in this file's tests assume that this takes two minutes. */
    async heal() {
      await k.heal()
      await k.network.advance('1m')
    },
    /** What each sibling answers, such as `1: a b`. */
    async answers() {
      const all = (await k.answers()) as unknown as Answer[]
      return all.map(({ release, marks }) => `${release}: ${marks.join(' ')}`.trim()).sort()
    }
  }
}

const endAfter = (after: string) => ({ end: { after } })

describe('if both sides have changed a part', () => {
  test('a merge takes the earliest time, keeps a timer that one has cleared, and takes the longest lifetime', async () => {
    await using k = await objectWith(code(1, MERGE))
    await send(k.left, { set: { kept: { after: '8m' } } })
    await k.split()
    await send(k.left, { mark: 'a', set: endAfter('20m'), clear: 'kept', lifetime: '2h' })
    await send(k.right, {
      mark: 'b',
      set: { ...endAfter('40m'), kept: { after: '9m' } },
      lifetime: '5m'
    })
    await k.heal()
    await k.network.advance('15m')
    assert.deepEqual(await k.answers(), ['1: a b kept'])
    await k.network.advance('5m')
    assert.deepEqual(await k.answers(), [])
  })

  for (const [ofLeft, ofRight, survivor] of [
    ['10m', '30m', '1: b'],
    ['30m', '10m', '1: a']
  ] as const)
    test(`a timer runs only on the sibling in which it is due (${ofLeft}, ${ofRight})`, async () => {
      await using k = await objectWith(code(1))
      await k.split()
      await send(k.left, { mark: 'a', set: endAfter(ofLeft) })
      await send(k.right, { mark: 'b', set: endAfter(ofRight) })
      await k.heal()
      await k.network.advance('10m')
      assert.deepEqual(await k.answers(), [survivor])
    })

  test('setting a timer to the time that it has is a change', async () => {
    await using k = await objectWith(code(1))
    const set = { again: { at: k.network.time + 300_000 } }
    await send(k.left, { set })
    await k.split()
    await send(k.left, { clear: 'again' })
    await send(k.right, { set })
    await k.heal()
    await k.network.advance('5m')
    assert.deepEqual(await k.answers(), ['1: again'])
  })

  test('two puts with one context each keep their state and their lifetime', async () => {
    await using k = await twoSides(undefined)
    await k.left.set('k', 'first')
    const { context } = await k.left.get('k')
    await k.left.put('k', { value: 'lasting', context })
    await k.left.put('k', { value: 'brief', context, ttl: '1m' })
    await k.network.advance('10s')
    assert.deepEqual((await k.answers()).sort(), ['brief', 'lasting'])
    await k.network.advance('2m')
    assert.deepEqual(await k.answers(), ['lasting'])
  })
})

describe('siblings that are not merged', () => {
  test('all follow later renewals, keep their order, and each run a new timer', async () => {
    await using k = await objectWith(code(1))
    await k.split()
    await send(k.left, { mark: 'a', set: endAfter('5m') })
    await send(k.right, { mark: 'b', set: endAfter('6m') })
    await k.heal()
    const orders = new Set<string>()
    for (let renewals = 0; renewals < 3; renewals++) {
      await send(k.left, { set: endAfter('5m') })
      await k.network.advance('3m')
      const { siblings } = await k.left.get<Answer>('k')
      orders.add(siblings!.map(({ value }) => value.marks).join())
    }
    assert.equal(orders.size, 1)
    await send(k.left, { set: { once: { after: '10s' } } })
    await k.network.advance('1m')
    assert.deepEqual(await k.answers(), ['1: a once', '1: b once'])
    await k.network.advance('3m')
    assert.deepEqual(await k.answers(), [])
  })

  test('keep a renewal when the sibling that made it is deleted', async () => {
    await using k = await objectWith(code(1))
    await send(k.left, { set: endAfter('5m') })
    await k.split()
    await send(k.left, { mark: 'a', set: endAfter('1h') })
    const { context } = await k.left.get('k')
    await send(k.right, { mark: 'b' })
    await k.heal()
    await k.left.delete('k', { context })
    await k.network.advance('10m')
    assert.deepEqual(await k.answers(), ['1: b'])
  })

  test('do not take a timer from the other side that their own write has cleared', async () => {
    await using k = await objectWith(code(1))
    await send(k.left, { clear: 'end' })
    await k.split()
    await send(k.left, { mark: 'a', set: endAfter('10m') })
    await send(k.right, { mark: 'b', clear: 'end' })
    await k.heal()
    await k.network.advance('15m')
    assert.deepEqual(await k.answers(), ['1: b'])
  })

  test('take the timer all the same if the write that has cleared it changed nothing', async () => {
    await using k = await objectWith(code(1))
    await k.split()
    await send(k.left, { mark: 'a', set: { late: { after: '10m' } } })
    await send(k.right, { clear: 'late' })
    await send(k.right, { mark: 'b' })
    await k.heal()
    await k.network.advance('15m')
    assert.deepEqual(await k.answers(), ['1: a late', '1: b late'])
  })

  test('stay apart if one version has no room for their timers', async () => {
    // Together, the two sides set 20 timers, and a version may have 16.
    const timers = (side: string) =>
      Object.fromEntries(Array.from({ length: 10 }, (_, at) => [side + at, { after: '5m' }]))
    await using k = await objectWith(code(1, MERGE))
    await k.split()
    await send(k.left, { set: timers('a') })
    await send(k.right, { mark: 'b', set: timers('b') })
    await k.heal()
    assert.deepEqual(await k.answers(), ['1:', '1: b'])
    await k.network.advance('6m')
    const { value, siblings } = await k.left.get<Answer>('k')
    // A mark for each of the 20 timers, and `b`.
    assert.deepEqual([value!.marks.length, siblings], [21, undefined])
  })
})

test('a tick that changes nothing does not keep a write from a concurrent renewal', async () => {
  await using k = await objectWith(code(1))
  await send(k.left, { set: { idle: { after: '1m' } } })
  await k.split()
  await send(k.left, { set: { idle: { after: '30m' } } })
  await send(k.right, { mark: 'b' })
  await k.network.advance('2m')
  await k.heal()
  assert.deepEqual(await k.answers(), ['1: b'])
})

describe('a tick that has changed the state', () => {
  for (const isDeployed of [false, true])
    test(`keeps the timer that it has set${isDeployed ? ', also through a deploy' : ''}`, async () => {
      await using k = await objectWith(code(1, MERGE))
      await send(k.left, { set: { first: { after: '1m' } } })
      await k.split()
      await send(k.left, { mark: 'a', set: { first: { after: '30m' } } })
      if (isDeployed) await k.left.deploy('k', { code: code(2, MERGE) })
      await k.network.advance('2m')
      await k.heal()
      await k.network.advance('10m')
      assert.deepEqual(await k.answers(), [`${isDeployed ? 2 : 1}: a first second`])
    })

  test('is kept if a client has only moved its timer, which stays set', async () => {
    await using k = await objectWith(code(1))
    await send(k.left, { set: { due: { after: '1m' } } })
    await k.split()
    await send(k.left, { set: { due: { after: '30m' } } })
    await k.network.advance('2m')
    await k.heal()
    assert.deepEqual(await k.answers(), ['1: due'])
    await k.network.advance('30m')
    assert.deepEqual(await k.answers(), ['1: due due'])
  })

  test('does not bring back a timer that a client has cleared', async () => {
    await using k = await objectWith(code(1, MERGE))
    await send(k.left, { set: { beat: { every: '1m' } } })
    await k.split()
    await send(k.left, { mark: 'a', clear: 'beat' })
    await k.network.advance('2m')
    await k.heal()
    await k.network.advance('5m')
    assert.deepEqual(await k.answers(), ['1: a beat'])
  })
})

describe('a write during a deploy', () => {
  const asOwner = { owned: true, ownerKey: createOperatorKey().privateKey }
  const upgrading = (body: string) => `onUpgrade({ marks }, caller) { this.marks = marks; ${body} }`

  /** During a partition, Ann deploys `fix` on the left side, and the right side makes `change`. */
  async function crossed(fix: string, options = {}, change: object = { mark: 'b' }) {
    const k = await objectWith(code(1), options)
    await k.split()
    await k.left.as('ann').deploy('k', { code: fix, ...options })
    await send(k.right, change)
    return k
  }

  test('is upgraded in the name of the deployer', async () => {
    await using k = await crossed(code(2, upgrading('marks.push(caller.user, caller.id)')))
    const { value } = await k.left.get<Answer>('k')
    assert.ok(value!.marks.every(Boolean))
    await k.heal()
    assert.deepEqual(await k.answers(), [`2: b ${value!.marks.join(' ')}`])
  })

  test('does not set a timer again that a client has moved since the deploy', async () => {
    await using k = await crossed(code(2, upgrading(`comet.setTimer('end', { after: '5m' })`)))
    await send(k.left, { mark: 'a', set: endAfter('1h') })
    await k.heal()
    await k.network.advance('10m')
    assert.deepEqual(await k.answers(), ['2: a', '2: b'])
  })

  test('needs no onMerge after two deploys that have only added fields', async () => {
    await using k = await crossed(code(2, 'added: 1'))
    await k.left.deploy('k', { code: code(3, 'added: 1', 'more: 1') })
    await k.heal()
    assert.deepEqual(await k.answers(), ['3: b'])
  })

  test('does not undo the upgrade of an earlier deploy that it has missed', async () => {
    await using k = await crossed(code(2, upgrading(`marks.push('2')`)))
    await k.left.deploy('k', { code: code(3, MERGE) })
    await k.heal()
    assert.deepEqual(await k.answers(), ['3: 2 b'])
  })

  for (const [failure, body, options] of [
    ['HANDLER_THREW', `throw new Error('cannot take ' + marks)`, asOwner],
    ['REFUSED', 'return null', {}]
  ] as const)
    describe(`whose upgrade fails with ${failure}`, () => {
      const faulty = code(2, upgrading(`if (marks.length > 0) ${body}`))

      test('is kept without running, is shown, and is recovered by the next deploy', async () => {
        await using k = await crossed(faulty, options, {
          mark: 'b',
          set: { once: { after: '3m' } }
        })
        await k.heal()
        await send(k.right, { mark: 'later' })
        await k.network.advance('3m')
        assert.deepEqual(await k.answers(), ['2: later once'])
        for (const node of [k.left, k.right]) {
          const { versions } = await node.inspect('k', options)
          assert.deepEqual(
            versions.flatMap(({ upgradeFailure }) => upgradeFailure?.code ?? []),
            [failure]
          )
        }
        await k.left.deploy('k', { code: code(3, MERGE), ...options })
        await k.network.advance('1m')
        // The timer has run without the recovered write, so it runs again.
        assert.deepEqual(await k.answers(), ['3: b later once once'])
      })

      test('stays so through an export and an import, and goes with its object', async () => {
        await using k = await crossed(faulty, options)
        await k.heal()
        for (const { key, versions } of (await k.left.export()).objects)
          await k.left.import(key, versions)
        await k.network.advance('1m')
        assert.deepEqual(
          [await k.answers(), (await k.left.inspect('k')).versions.length],
          [['2:'], 2]
        )
        await k.left.delete('k', options)
        await k.network.advance('1m')
        assert.deepEqual(
          (await k.left.inspect('k')).versions.map(({ kind }) => kind),
          ['tombstone']
        )
      })
    })

  test('is upgraded after an import, if it was exported before its upgrade', async () => {
    await using k = await crossed(code(2, MERGE))
    k.network.heal()
    const exported = async () => (await k.left.export()).objects[0]!.versions
    let versions = await exported()
    for (let tries = 0; tries < 1_000 && versions.length < 2; tries++) {
      await k.network.advance(20)
      versions = await exported()
    }
    assert.deepEqual(new Set(versions.map((one) => one.code)), new Set([code(1), code(2, MERGE)]))
    await k.heal()
    await k.left.import('k', versions)
    await k.network.advance('10s')
    assert.deepEqual(await k.answers(), ['2: b'])
  })

  test('shows the message of a failed upgrade only to the owner, and does not try again', async () => {
    await using k = await crossed(
      code(2, upgrading(`if (marks.length > 0) throw new Error(marks[0])`)),
      asOwner,
      { mark: 'password' }
    )
    await k.heal()
    const log = k.network.nodes.map((node) => node.logs('k').lines)
    assert.match(JSON.stringify(log), /HANDLER_THREW/)
    assert.match(JSON.stringify(await k.right.inspect('k', asOwner)), /password/)
    assert.doesNotMatch(
      JSON.stringify([log, await k.right.inspect('k'), await k.answers()]),
      /password/
    )
    assert.deepEqual(
      k.network.nodes.map((node) => node.logs('k').lines),
      log
    )
  })

  test('is kept apart if its upgrade leaves it too many timers, and is not counted as a sibling', async () => {
    // With `end`, these are the 16 timers that a version may have. The upgrade sets one more.
    const set = Object.fromEntries(Array.from({ length: 15 }, (_, at) => [at, { after: '1h' }]))
    await using k = await crossed(
      code(2, upgrading(`comet.setTimer('new', { after: '1h' })`)),
      {},
      { mark: 'b', set }
    )
    await k.heal()
    assert.deepEqual(await k.answers(), ['2:'])
    assert.equal((await k.left.inspect('k')).versions[0]!.upgradeFailure?.code, 'TIMER_INVALID')
    assert.equal((await send(k.left, { mark: 'a' })).concurrent, undefined)
  })

  test('gets the new code even if that has expired on its own side', async () => {
    await using k = await crossed(code(2, MERGE), {}, { mark: 'b', lifetime: '30m' })
    await send(k.left, { lifetime: '2m' })
    await k.network.advance('3m')
    await k.heal()
    assert.deepEqual(await k.answers(), ['2: b'])
  })

  for (const isEarlier of [true, false])
    test(`with code from ${isEarlier ? 'before' : 'after'} the object was given up is ${isEarlier ? 'upgraded' : 'only kept'}`, async () => {
      await using k = await objectWith(code(1), asOwner)
      await k.split()
      const steps = [
        () => k.right.deploy('k', { code: code(2), ...asOwner }),
        () => k.network.advance('1s'),
        () => k.left.deploy('k', { code: code(1), ...asOwner, handTo: 'nobody' })
      ]
      for (const step of isEarlier ? steps : steps.toReversed()) await step()
      await send(k.right, { mark: 'b' })
      await k.heal()
      assert.deepEqual(await k.answers(), [isEarlier ? '1: b' : '1:'])
    })

  test("does not let a former owner's code end the object", async () => {
    const heir = createOperatorKey()
    await using k = await objectWith(code(1), asOwner)
    await k.split()
    await k.left.deploy('k', { code: code(1), ...asOwner, handTo: heir.publicKey })
    await k.left.deploy('k', { code: code(1), ownerKey: heir.privateKey, adopt: true })
    await k.right.deploy('k', { code: code(2), ...asOwner })
    await send(k.right, { set: endAfter('5m'), lifetime: '8m' })
    await k.heal()
    await k.network.advance('10m')
    assert.deepEqual(await k.answers(), ['1:'])
  })
})
