// Tests the checkers of this folder: each rejects a history with a fault, and accepts a similar one
// without.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { check, checkRestored } from './check.ts'
import type { Call, History, Shown } from './history.ts'

/** Builds a history of sequential calls, each 10 ms long. */
class Written {
  readonly #calls: Call[] = []
  readonly #lastLook: Call[] = []
  readonly #key: string

  constructor(key: string) {
    this.#key = key
  }

  put(tags: string[], more: Partial<Call> = {}): Call {
    return this.#add({
      op: 'put',
      tags,
      answer: { ok: true, versions: [`v-${tags.at(-1)}`] },
      ...more
    })
  }

  get(shown: string[][], more: Partial<Call> = {}): Call {
    return this.#add({ op: 'get', answer: { ok: true, shown: shown.map(version) }, ...more })
  }

  delete(basis: Call): Call {
    return this.#add({ op: 'delete', basis: basis.id, answer: { ok: true, versions: [] } })
  }

  /** Ends the history with the reads through n1 and n2, and returns all violations. */
  ends(atFirst: string[][], atSecond = atFirst, more: Partial<History> = {}): string[] {
    for (const [node, shown] of [['n1', atFirst] as const, ['n2', atSecond] as const])
      this.#lastLook.push({ ...this.get(shown), node })
    const calls = this.#calls.slice(0, -2)
    const history = { calls, lastLook: this.#lastLook, calm: [], damaged: false, ...more }
    return check(history).map(({ check, message }) => `${check}: ${message}`)
  }

  /** Ends the history with a read from a restored backup, which was taken during one call. */
  restores(during: Call, shown: string[][]): string[] {
    const look = this.get(shown)
    return checkRestored(this.#calls.slice(0, -1), during, [look]).map(({ check }) => check)
  }

  #add(call: Pick<Call, 'op'> & Partial<Call>): Call {
    const id = this.#calls.length
    const added = {
      id,
      client: 'c',
      node: 'n1',
      key: this.#key,
      startedAt: id * 20,
      endedAt: id * 20 + 10,
      ...call
    }
    this.#calls.push(added)
    return added
  }
}

function version(tags: string[]): Shown {
  return { version: `v-${tags.at(-1)}`, tags }
}

const UNANSWERED = { answer: undefined as unknown as NonNullable<Call['answer']> }

test('a set must not lose an acknowledged tag', () => {
  const good = new Written('set-1')
  good.put(['a'])
  const read = good.get([['a']])
  good.put(['a', 'b'], { basis: read.id })
  assert.deepEqual(good.ends([['a', 'b']]), [])

  const bad = new Written('set-1')
  bad.put(['a'])
  bad.put(['b'])
  assert.deepEqual(bad.ends([['b']]), ['kept: a, acknowledged by call 0 (n1), is lost'])
})

test('a register must not lose a write that no other write superseded', () => {
  const good = new Written('register-1')
  good.put(['a'])
  const read = good.get([['a']])
  good.put(['b'], { basis: read.id })
  assert.deepEqual(good.ends([['b']]), [])

  const unseen = new Written('register-1')
  const basis = unseen.get([]).id
  unseen.put(['a'], { basis })
  unseen.put(['b'], { basis })
  assert.deepEqual(unseen.ends([['b']]), ['kept: a, acknowledged by call 1 (n1), is lost'])
})

test('a put without a context replaces earlier writes, but no later one', () => {
  const endsWith = (tag: string): string[] => {
    const written = new Written('register-1')
    written.put(['a'])
    written.put(['b'])
    return written.ends([[tag]])
  }
  assert.deepEqual(endsWith('b'), [])
  assert.deepEqual(endsWith('a'), ['kept: b, acknowledged by call 1 (n1), is lost'])
})

test('a write must not be lost together with the one that superseded it', () => {
  const bad = new Written('register-1')
  bad.put(['a'])
  const read = bad.get([['a']])
  bad.put(['b'], { basis: read.id, ...UNANSWERED })
  assert.deepEqual(bad.ends([]), ['kept: a, acknowledged by call 0 (n1), is lost'])
})

test('an unanswered write may be lost, unless a get has returned it', () => {
  for (const end of [[['a']], []]) {
    const good = new Written('register-1')
    good.put(['a'], UNANSWERED)
    assert.deepEqual(good.ends(end), [])
  }
  const shown = (damaged: boolean): string[] => {
    const written = new Written('register-1')
    written.put(['a'], UNANSWERED)
    written.get([['a']])
    return written.ends([], [], { damaged })
  }
  assert.deepEqual(shown(false), ['kept: a, shown by call 1, is lost'])
  assert.deepEqual(shown(true), [])
})

test('a deleted version must not come back', () => {
  const ended = (end: string[][]): string[] => {
    const written = new Written('deleted-1')
    written.put(['a'])
    written.delete(written.get([['a']]))
    return written.ends(end)
  }
  assert.deepEqual(ended([]), [])
  assert.deepEqual(ended([['a']]), ['buried: call 4 is shown v-a, which call 2 had deleted'])
})

test('a superseded version must not appear beside the write that superseded it', () => {
  const bad = new Written('register-1')
  bad.put(['a'])
  const read = bad.get([['a']])
  bad.put(['b'], { basis: read.id })
  bad.get([['a'], ['b']])
  assert.deepEqual(bad.ends([['b']]), [
    "causal: call 3 is shown v-a beside call 2's write, whose context covered it"
  ])
})

test('a get must not claim one value for siblings of which one was put with a context', () => {
  const read = ({
    withContext,
    hasValue
  }: {
    withContext: boolean
    hasValue: boolean
  }): string[] => {
    const written = new Written('register-1')
    const basis = written.get([], { answer: { ok: true, context: 'empty', shown: [] } }).id
    written.put(['a'])
    written.put(['b'], withContext ? { basis } : {})
    written.get([], { answer: { ok: true, shown: [['a'], ['b']].map(version), hasValue } })
    return written.ends([['a'], ['b']])
  }
  assert.deepEqual(read({ withContext: false, hasValue: true }), [])
  assert.deepEqual(read({ withContext: true, hasValue: false }), [])
  assert.deepEqual(read({ withContext: true, hasValue: true }), [
    'conflicts: call 3 is shown one value for v-a v-b'
  ])
})

test('a read must not miss an acknowledged write while there are no faults', () => {
  const read = (calm: History['calm']): string[] => {
    const written = new Written('set-1')
    written.put(['a'])
    written.put(['b'])
    written.get([['a']])
    return written.ends([['a'], ['b']], undefined, { calm })
  }
  assert.deepEqual(read([[0, 1_000]]), [
    'fresh: call 2 is not shown b, acknowledged before by call 1'
  ])
  assert.deepEqual(read([]), [])
})

test('a read must not return a value that was never written, or not yet', () => {
  const bad = new Written('set-1')
  bad.get([['a']])
  bad.put(['a'])
  bad.get([['a'], ['x']])
  assert.deepEqual(bad.ends([['a']]), [
    'genuine: call 0 is shown a, which no client had written',
    'genuine: call 2 is shown x, which no client had written'
  ])
})

test('nodes must not differ at the end', () => {
  const differ = new Written('set-1')
  differ.put(['a'])
  assert.deepEqual(differ.ends([['a']], []), ['agreed: the nodes differ: n1: v-a; n2: no object'])
})

test('a backup has the writes from before it, may have those during it, and has no later ones', () => {
  const restored = (...tags: string[]): string[] => {
    const history = new Written('set-a')
    history.put(['before'])
    const during = history.put(['during'])
    history.put(['after'])
    return history.restores(during, [tags])
  }
  assert.deepEqual(restored('before'), [])
  assert.deepEqual(restored('before', 'during'), [])
  assert.deepEqual(restored('during'), ['kept'])
  assert.deepEqual(restored('before', 'after'), ['genuine'])
})
