// Tests which route ("way") the client's node chooses for a request. A, B and C are the homes, and
// A is the coordinator; D is not a home.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Caller, ClientRequest, Quorum } from '@halley/model'
import type { Trait } from '../src/request/key-traits.ts'
import { plan } from '../src/request/plan.ts'

interface Case {
  readonly caller?: Partial<Caller>
  readonly quorum?: Quorum
  /** What earlier requests have shown about the key. */
  readonly trait?: Trait
  readonly down?: string
  /** The node to which the origin has no connection. */
  readonly parted?: string
  /** The coordinators that have been asked already. */
  readonly tried?: string
  readonly triedItself?: boolean
  /** How many earlier gets could have been checked. */
  readonly checkable?: number
  /** The node that a coordinator has named instead of itself. */
  readonly redirect?: string
}

const GET = { op: 'get', key: 'k' } as const
const PUT = { op: 'put', key: 'k', value: new Uint8Array(1), context: {} } as const
const DECLINED = { trait: 'get declined' } as const
const attempt = (elapsedMs: number): Case => ({
  caller: { attempt: { id: 'x', scope: '', elapsedMs } }
})

// A way is written as the values of its `Delivery` (plan.ts): the kind, the node that is asked, and
// `true` for `isRestricted` or `isCheckable`. It is empty if no coordinator is left.
const [LOCAL, FORWARDED, WITH_COPY] = ['local', 'forwarded A', 'with-copy A']
const [SHORT, CHECKED, AT_HOME] = ['short true', 'short A', 'local true']

/** The way at A, at B and at D. */
const CASES: readonly (readonly [
  what: string,
  request: ClientRequest,
  given: Case,
  ways: readonly string[]
])[] = [
  ['a get', GET, {}, [LOCAL, SHORT, SHORT]],
  ['a get without a connection to C', GET, { parted: 'C' }, [LOCAL, SHORT, FORWARDED]],
  ['a get that its origin has declined', GET, { triedItself: true }, [LOCAL, WITH_COPY, CHECKED]],
  ['a get of a key with handlers', GET, DECLINED, [LOCAL, WITH_COPY, CHECKED]],
  [
    'a get with side effects',
    GET,
    { triedItself: true, trait: 'check declined' },
    [LOCAL, WITH_COPY, FORWARDED]
  ],
  [
    'the 16th checkable get',
    GET,
    { ...DECLINED, checkable: 15 },
    [LOCAL, WITH_COPY, 'forwarded A true']
  ],
  ['a get with R = 1', GET, { quorum: { n: 3, r: 1, w: 2 } }, [LOCAL, FORWARDED, FORWARDED]],
  [
    'a get with R = 3',
    GET,
    { ...DECLINED, quorum: { n: 3, r: 3, w: 1 } },
    [LOCAL, WITH_COPY, CHECKED]
  ],
  ['a get without overlap', GET, { quorum: { n: 3, r: 2, w: 1 } }, [LOCAL, WITH_COPY, FORWARDED]],
  ['the first attempt at a get', GET, attempt(0), [LOCAL, SHORT, SHORT]],
  ['a retry of a get', GET, attempt(1), [LOCAL, WITH_COPY, FORWARDED]],
  [
    'a get that waits for a reply',
    GET,
    { caller: { capability: 'x' } },
    [LOCAL, WITH_COPY, FORWARDED]
  ],
  ['an object’s get of itself', GET, { caller: { object: 'k' } }, [LOCAL, WITH_COPY, FORWARDED]],
  ['a watcher’s get', { ...GET, watching: true }, DECLINED, [LOCAL, SHORT, SHORT]],
  [
    'a declined watcher’s get',
    { ...GET, watching: true },
    { trait: 'watch declined' },
    [LOCAL, WITH_COPY, FORWARDED]
  ],
  ['a get of the source', { ...GET, source: true }, {}, [LOCAL, FORWARDED, FORWARDED]],
  ['a plain put', PUT, DECLINED, [LOCAL, AT_HOME, FORWARDED]],
  ['a put to a key with handlers', PUT, { trait: 'put declined' }, [LOCAL, WITH_COPY, FORWARDED]],
  ['a put with its own N', { ...PUT, quorum: { n: 4, r: 3, w: 2 } }, {}, [LOCAL, AT_HOME, AT_HOME]],
  [
    'a put without a context',
    { op: 'put', key: 'k', value: PUT.value },
    {},
    [LOCAL, WITH_COPY, FORWARDED]
  ],
  ['a put with code', { ...PUT, code: 'x' }, {}, [LOCAL, WITH_COPY, FORWARDED]],
  ['a put with conditions', { ...PUT, conditions: {} }, {}, [LOCAL, WITH_COPY, FORWARDED]],
  ['a put with an id', PUT, attempt(0), [LOCAL, WITH_COPY, FORWARDED]],
  ['a delete', { op: 'delete', key: 'k' }, {}, [LOCAL, WITH_COPY, FORWARDED]],
  ['a put after A has failed', PUT, { tried: 'A' }, ['with-copy B', LOCAL, 'forwarded B']],
  [
    'a put when the rest is down',
    PUT,
    { tried: 'ABD', down: 'C' },
    ['with-copy C', 'with-copy C', 'forwarded C']
  ],
  [
    'a redirected put',
    PUT,
    { tried: 'C', down: 'A', redirect: 'A' },
    [LOCAL, WITH_COPY, FORWARDED]
  ],
  ['a put that all have failed', PUT, { tried: 'ABCD' }, ['', '', '']]
]

for (const [what, request, given, ways] of CASES)
  test(`the way of ${what}`, () => {
    const { quorum = { n: 3, r: 2, w: 2 }, down = '', triedItself = false, checkable = 0 } = given
    const chosen = ['A', 'B', 'D'].map((self) =>
      plan(
        {
          request,
          caller: { id: self, ...given.caller },
          list: [...'ABCD'],
          triedItself,
          tried: new Set(given.tried)
        },
        {
          self,
          quorum,
          checkable,
          traits: { has: (_, trait) => trait === given.trait },
          hasParted: (node: string) => given.parted === node,
          isDown: (node) => node !== self && down.includes(node)
        },
        given.redirect
      )
    )
    assert.deepEqual(
      chosen.map((delivery) => Object.values(delivery ?? {}).join(' ')),
      ways
    )
  })
