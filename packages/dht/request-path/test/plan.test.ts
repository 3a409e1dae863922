// The choice of a way. A, B and C are the homes, and A is the coordinator; D is not a home.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Caller, ClientRequest, Quorum } from '@halley/model'
import type { Hint } from '../src/request/key-hints.ts'
import { plan } from '../src/request/plan.ts'

interface Case {
  readonly caller?: Partial<Caller>
  readonly quorum?: Quorum
  readonly hint?: Hint
  readonly down?: string
  readonly parted?: string
  readonly tried?: string
  readonly triedDirect?: boolean
  readonly checkable?: number
  readonly redirect?: string
}

const GET = { op: 'get', key: 'k' } as const
const PUT = { op: 'put', key: 'k', value: new Uint8Array(1) } as const
const DECLINED = { hint: 'get declined' } as const
const attempt = (elapsedMs: number): Case => ({ caller: { attempt: { id: 'x', scope: '', elapsedMs } } })

const [DIRECT, LOCAL, FORWARDED, WITH_COPY] = ['direct', 'local', 'forwarded A', 'with-copy A']

/** The way at A, at B and at D. */
const CASES: readonly (readonly [
  what: string,
  request: ClientRequest,
  given: Case,
  ways: readonly string[]
])[] = [
  ['a get', GET, {}, [LOCAL, DIRECT, DIRECT]],
  ['a get without a connection to C', GET, { parted: 'C' }, [LOCAL, DIRECT, FORWARDED]],
  ['a get after the direct way', GET, { triedDirect: true }, [LOCAL, WITH_COPY, 'checked A B']],
  ['a get of a key with handlers', GET, DECLINED, [LOCAL, WITH_COPY, 'checked A B']],
  [
    'a get with side effects',
    GET,
    { triedDirect: true, hint: 'check declined' },
    [LOCAL, WITH_COPY, FORWARDED]
  ],
  ['the 16th checkable get', GET, { ...DECLINED, checkable: 15 }, [LOCAL, WITH_COPY, 'forwarded A true']],
  ['a get while B is down', GET, { ...DECLINED, down: 'B' }, [LOCAL, WITH_COPY, 'checked A C']],
  ['a get without a second home', GET, { ...DECLINED, down: 'BC' }, [LOCAL, WITH_COPY, 'forwarded A true']],
  ['a get with R = 1', GET, { quorum: { n: 3, r: 1, w: 2 } }, [LOCAL, FORWARDED, FORWARDED]],
  ['a get with R = 3', GET, { ...DECLINED, quorum: { n: 3, r: 3, w: 1 } }, [LOCAL, WITH_COPY, FORWARDED]],
  ['a get without overlap', GET, { quorum: { n: 3, r: 2, w: 1 } }, [LOCAL, WITH_COPY, FORWARDED]],
  ['the first attempt at a get', GET, attempt(0), [LOCAL, DIRECT, DIRECT]],
  ['a retry of a get', GET, attempt(1), [LOCAL, WITH_COPY, FORWARDED]],
  ['a get that waits for a reply', GET, { caller: { capability: 'x' } }, [LOCAL, WITH_COPY, FORWARDED]],
  ['an object’s get of itself', GET, { caller: { object: 'k' } }, [LOCAL, WITH_COPY, FORWARDED]],
  ['a watcher’s get', { ...GET, watching: true }, DECLINED, [LOCAL, DIRECT, DIRECT]],
  [
    'a declined watcher’s get',
    { ...GET, watching: true },
    { hint: 'watch declined' },
    [LOCAL, WITH_COPY, FORWARDED]
  ],
  ['a get of the source', { ...GET, source: true }, {}, [LOCAL, FORWARDED, FORWARDED]],
  ['a plain put', PUT, DECLINED, [LOCAL, DIRECT, FORWARDED]],
  ['a put to a key with handlers', PUT, { hint: 'put declined' }, [LOCAL, WITH_COPY, FORWARDED]],
  ['a put with its own N', { ...PUT, quorum: { n: 4, r: 3, w: 2 } }, {}, [LOCAL, DIRECT, DIRECT]],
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
  ['a redirected put', PUT, { tried: 'C', down: 'A', redirect: 'A' }, [LOCAL, WITH_COPY, FORWARDED]],
  ['a put that all have failed', PUT, { tried: 'ABCD' }, ['', '', '']]
]

for (const [what, request, given, ways] of CASES)
  test(`the way of ${what}`, () => {
    const { quorum = { n: 3, r: 2, w: 2 }, down = '', triedDirect = false, checkable = 0 } = given
    const chosen = ['A', 'B', 'D'].map((self) =>
      plan(
        {
          request,
          caller: { id: self, ...given.caller },
          list: [...'ABCD'],
          triedDirect,
          tried: new Set(given.tried)
        },
        {
          self,
          quorum,
          checkable,
          hints: { has: (_, hint) => hint === given.hint },
          hasParted: (node: string) => given.parted === node,
          isDown: (node) => node !== self && down.includes(node),
          fastest: ([first]) => first
        },
        given.redirect
      )
    )
    assert.deepEqual(
      chosen.map((delivery) => Object.values(delivery ?? {}).join(' ')),
      ways
    )
  })
