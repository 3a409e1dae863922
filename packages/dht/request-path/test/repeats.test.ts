// One request has at most one effect, whoever repeats it. A, B and C are the homes of every key,
// and A is the coordinator.
//
// The attempts at one request share an id. `elapsedMs` is the time since the first attempt was
// sent, so it is 0 for that one.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type Attempt,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  decodeValue,
  encodeValue,
  NO_USAGE,
  OUTCOME_UNKNOWN,
  RECEIPTS,
  REMEMBERED_MS,
  receiptsIn,
  withUnknownOutcome
} from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'
import { RememberedAnswers } from '../src/request/remembered-answers.ts'
import { contextOf, told, values } from './words.ts'

const PUT = { op: 'put', key: 'k', value: encodeValue(1) } as const
const ADD = { ...PUT, update: true } as const
/** For the object of `counting`, ADD and TAKE each add one, and LOOK changes nothing. */
const TAKE = { op: 'get', key: 'k', payload: encodeValue('take') } as const
const LOOK = { op: 'get', key: 'k' } as const
const UNKNOWN = { ok: false, failure: OUTCOME_UNKNOWN }
const BUSY = { code: 'BUSY', message: 'no worker is free', details: { retryAfterMs: 100 } } as const

/**
 * The object under `k` counts its updates, and the gets that have a payload. `send`, `first` and
 * `retry` make an attempt through a node, by default with the id `one`, and return its response.
 * `begin` does not wait for it.
 * @param busy the nodes at which a change fails with BUSY
 */
function counting(onRun = () => {}, busy: ReadonlySet<string> = new Set()) {
  const cluster = new Cluster('ABCD', {
    handlers: ({ event, state, payload }, node) => {
      const handlers = ['onGet', 'onUpdate']
      if (event === 'put' || event === 'load') return { state: encodeValue(0), handlers }
      const stateChanged = event === 'update' || payload !== undefined
      if (stateChanged && busy.has(node)) return { ok: false, failure: BUSY }
      if (stateChanged) onRun()
      const count = encodeValue(Number(decodeValue(state as Uint8Array)) + Number(stateChanged))
      return { decision: 'keep', state: count, stateChanged, reply: count, handlers }
    }
  })
  assert.equal(told(cluster.request('A', { op: 'put', key: 'k', code: 'counter' })), 'ok')
  const firstSentAt = cluster.now
  const begin = (
    at: string,
    request: ClientRequest,
    attempt: Partial<Attempt> = {},
    caller: Partial<Caller> = {}
  ) =>
    cluster.begin(at, request, { id: at, attempt: { id: 'one', scope: '', ...attempt }, ...caller })
  const send = (...given: Parameters<typeof begin>) => {
    const id = begin(...given)
    cluster.rest(10)
    return cluster.response(id)
  }
  return {
    cluster,
    begin,
    send,
    first: (at: string, request: ClientRequest) => send(at, request, { elapsedMs: 0 }),
    retry: (at: string, request: ClientRequest) =>
      send(at, request, { elapsedMs: cluster.now - firstSentAt }),
    count: () => values(cluster.get('C', 'k'))
  }
}

describe('a retry at the same coordinator', () => {
  for (const request of [ADD, TAKE])
    it(`gets the first answer to a ${request.op}, through every node`, () => {
      for (const origin of 'ABD') {
        const { first, retry, send, count } = counting()
        const answer = first(origin, request)
        assert.equal(told(answer), 'ok')
        for (const at of 'ABCD')
          assert.deepEqual([retry(at, request), send(at, request)], [answer, answer])
        assert.deepEqual(count(), [1])
      }
    })

  it('gets the first answer to a delete, and to a put of a plain value', () => {
    const { cluster, send } = counting()
    const requests = [
      { ...ADD, key: 'plain' },
      { op: 'delete', key: 'plain' }
    ] as const
    const answers = requests.map((request) => send('B', request, { id: request.op }))
    cluster.put('A', 'plain', 'later')
    assert.deepEqual(
      requests.map((request) => send('C', request, { id: request.op })),
      answers
    )
    assert.deepEqual(values(cluster.get('A', 'plain')), ['later'])
  })

  it('waits for an attempt that is in flight', () => {
    const { cluster, begin, count } = counting()
    const ids = [...'ABCD'].map((at) => begin(at, ADD))
    cluster.settle()
    for (const id of ids) assert.deepEqual(cluster.response(id), cluster.response(ids[0] as number))
    assert.deepEqual(count(), [1])
  })

  it('is carried out if the attempt before it was given up, or never arrived', () => {
    const given = counting()
    const [gone, waiting] = [given.begin('B', ADD), given.begin('D', ADD)]
    given.cluster.feed('B', { type: 'client.gone', id: gone })
    given.cluster.settle()
    assert.deepEqual([told(given.cluster.response(waiting)), given.count()], ['ok', [1]])
    const { cluster, retry, count } = counting()
    cluster.rest(100)
    assert.deepEqual([told(retry('D', ADD)), count()], ['ok', [1]])
  })

  it('is not carried out again if the disk failed after copies were sent', () => {
    const { cluster, send } = counting()
    const put = { ...PUT, key: 'plain' }
    cluster.rest(100)
    cluster.breakDisk('A')
    send('D', put, { elapsedMs: 0 })
    cluster.breakDisk('A', false)
    const before = cluster.held('B', 'plain')
    send('D', put, { elapsedMs: 10 })
    assert.deepEqual(cluster.held('B', 'plain'), before)
  })

  it('gets WRITE_QUORUM_UNMET again, even if no quorum can be read by then', () => {
    const { cluster, begin } = counting()
    const send = (elapsedMs: number) => {
      const id = begin('A', ADD, { elapsedMs })
      cluster.rest(20_000)
      return cluster.response(id)
    }
    for (const node of 'BCD') cluster.breakDisk(node)
    const answer = send(0)
    assert.equal(told(answer), 'WRITE_QUORUM_UNMET')
    for (const node of 'BCD') cluster.kill(node)
    assert.deepEqual(send(20_000), answer)
  })

  it('gets the error that a method threw again, even if no quorum can be read by then', () => {
    const failure = { code: 'HANDLER_THREW', message: 'sold out' } as const
    const cluster = new Cluster('ABCD', { handlers: () => ({ ok: false, failure }) })
    const instance = { mode: 'call', version: 1, hash: 'ab'.repeat(32) } as const
    const call = { op: 'call', key: 'shop/1', payload: encodeValue(['buy']), instance } as const
    const send = (elapsedMs: number) => {
      const id = cluster.begin('A', call, { id: 'A', attempt: { id: 'one', scope: '', elapsedMs } })
      cluster.rest(20_000)
      return cluster.response(id)
    }
    cluster.rest(100)
    const answer = send(10)
    assert.equal(told(answer), 'HANDLER_THREW')
    for (const node of 'BCD') cluster.kill(node)
    assert.deepEqual(send(20_010), answer)
  })

  it('of a get that changed nothing is answered afresh', () => {
    const { cluster, first, retry } = counting()
    assert.deepEqual(values(first('A', LOOK)), [0])
    cluster.request('A', ADD)
    assert.deepEqual(values(retry('A', LOOK)), [1])
  })
})

it('a retry does not get the refusal of a late attempt that the next coordinator has written', () => {
  const cluster = new Cluster('ABCD')
  const put = { ...PUT, conditions: { noneMatch: '*' } } as const
  const caller = (elapsedMs: number): Caller => ({
    id: 'D',
    attempt: { id: 'one', scope: '', elapsedMs }
  })
  cluster.rest(100)
  cluster.mute('D', 'A')
  const answer = cluster.request('D', put, caller(0))
  assert.equal(told(answer), 'ok')
  cluster.forge('D', 'A', { type: 'request', id: 1, request: put, caller: caller(0) })
  assert.deepEqual(cluster.request('A', put, { ...caller(cluster.now - 1_100), id: 'A' }), answer)
})

describe('the retry of a refused write', () => {
  const put = { op: 'put', key: 'k', value: encodeValue('new'), update: true } as const

  /** A has refused the first attempt. From then on, the handler accepts everything. */
  function refused() {
    let decision: 'keep' | 'refuse' = 'keep'
    const cluster = new Cluster('ABCD', {
      handlers: () => ({ decision, stateChanged: decision === 'keep', handlers: ['onUpdate'] })
    })
    assert.equal(told(cluster.request('A', { op: 'put', key: 'k', code: 'moody' })), 'ok')
    cluster.rest(100)
    const firstSentAt = cluster.now
    const send = (at: string, elapsedMs = cluster.now - firstSentAt) => {
      const id = cluster.begin(at, put, { id: at, attempt: { id: 'one', scope: '', elapsedMs } })
      cluster.rest(10_000)
      return cluster.response(id)
    }
    decision = 'refuse'
    const refusal = send('D')
    assert.ok(!refusal.ok && refusal.failure.code === 'REFUSED')
    decision = 'keep'
    return {
      cluster,
      send,
      refusal,
      inDoubt: { ok: false, failure: withUnknownOutcome(refusal.failure) }
    }
  }

  it('gets the same refusal, even if its coordinator has written since', () => {
    const { cluster, send, refusal } = refused()
    assert.equal(told(cluster.put('A', 'k', 'other', { update: true })), 'ok')
    for (const at of 'ABCD') assert.deepEqual(send(at), refusal)
  })

  it('does not promise that nothing was written if the origin has moved on to the next coordinator', () => {
    const { cluster, send, inDoubt } = refused()
    cluster.mute('D', 'A')
    assert.equal(told(send('D', 0)), 'ok')
    for (const at of 'ABC') assert.deepEqual(send(at), inDoubt)
  })

  it('nor if the object cannot be read', () => {
    const { cluster, send, inDoubt } = refused()
    for (const node of 'BCD') cluster.kill(node)
    assert.deepEqual(send('A'), inDoubt)
  })

  it('gets the refusal from memory alone if it does not say that it is a retry', () => {
    const { cluster, send, refusal } = refused()
    for (const node of 'BCD') cluster.kill(node)
    assert.deepEqual(send('A', 0), refusal)
  })
})

it('a retry that finds no room does not promise that nothing is written', () => {
  const cluster = new Cluster('ABCD', { storageBytes: 1_000 })
  const value = encodeValue('x'.repeat(600))
  assert.equal(
    told(cluster.request('A', { ...PUT, key: 'other', value, quorum: { n: 1, r: 1, w: 1 } })),
    'ok'
  )
  const send = (at: string, id: string, elapsedMs: number) => {
    const call = cluster.begin(
      at,
      { ...PUT, value },
      { id: at, attempt: { id, scope: '', elapsedMs } }
    )
    cluster.rest(5_000)
    const response = cluster.response(call)
    return [told(response), response.ok ? undefined : response.failure.details?.outcome]
  }
  assert.deepEqual(send('A', 'never retried', 0), ['STORAGE_EXCEEDED', undefined])
  assert.deepEqual(send('A', 'overtaken', 10), ['STORAGE_EXCEEDED', 'unknown'])
  cluster.kill('A')
  assert.deepEqual(send('D', 'overtaken', 0), ['ok', undefined])
})

describe('an id', () => {
  it('names one request', () => {
    const { cluster, send, count } = counting()
    const put = { ...PUT, key: 'plain', expiresAt: 5_000_000 }
    const answer = send('A', put, { ttlMs: 60_000 })
    assert.deepEqual(send('B', { ...put, expiresAt: 5_000_300 }, { ttlMs: 60_000 }), answer)
    assert.equal(told(send('B', put, { ttlMs: 61_000 })), 'IDEMPOTENCY_KEY_REUSED')
    for (const other of [ADD, { ...put, value: encodeValue(2) }, { ...put, key: 'other' }, TAKE])
      assert.equal(told(send('B', other, { ttlMs: 60_000 })), 'IDEMPOTENCY_KEY_REUSED')
    assert.deepEqual([count(), values(cluster.get('C', 'plain'))], [[0], [1]])
  })

  it('gives no other scope and no other user the answer', () => {
    const { send } = counting()
    const answers = [
      send('A', TAKE),
      send('A', TAKE, { scope: 'token' }),
      send('A', TAKE, {}, { user: 'ann' }),
      send('A', TAKE, {}, { user: 'ben' })
    ]
    assert.deepEqual(answers.flatMap(values), [1, 2, 3, 4])
  })

  it('of a signed write counts with every token', () => {
    const { send, count } = counting()
    for (const scope of ['one', 'other'])
      send('A', ADD, { scope, id: scope }, { user: 'ann', request: 'jti' })
    assert.deepEqual(count(), [1])
  })
})

describe('a retry whose first attempt the coordinator cannot know of', () => {
  type Counting = ReturnType<typeof counting>
  const faults: Record<string, (given: Counting, request: ClientRequest) => void> = {
    'it has restarted': ({ cluster, first }, request) => {
      first('D', request)
      cluster.restart('A')
    },
    'it stands in for the first one': ({ cluster, first }, request) => {
      first('D', request)
      cluster.kill('A')
    },
    'it has become the first one, and the former has restarted': ({ cluster, first }, request) => {
      first('D', request)
      cluster.restart('A')
      cluster.placementChanged('BACD')
    },
    'it has forgotten': ({ cluster, first }, request) => {
      first('D', request)
      cluster.rest(REMEMBERED_MS + 1_000)
    },
    'the attempt went to another node, which has restarted': ({ cluster, begin }, request) => {
      cluster.cut('A', 'D')
      const id = begin('D', request, { elapsedMs: 0 })
      cluster.rest(3_000)
      assert.equal(told(cluster.response(id)), 'ok')
      cluster.restart('B')
    }
  }
  for (const [name, fault] of Object.entries(faults))
    it(`is not carried out if ${name}`, () => {
      for (const request of [ADD, TAKE]) {
        const given = counting()
        fault(given, request)
        assert.deepEqual(given.retry('C', request), UNKNOWN)
        assert.deepEqual(values(given.retry('C', LOOK)), [1])
      }
    })

  it('is not carried out if it has waited at a paused origin, while the coordinator restarted', () => {
    const { cluster, first, begin, count } = counting()
    first('B', ADD)
    cluster.pause('D', 70_000)
    const id = begin('D', ADD, { elapsedMs: 10 })
    cluster.restart('A')
    cluster.rest(71_000)
    assert.deepEqual([cluster.response(id), count()], [UNKNOWN, [1]])
  })

  // A first attempt that only called another object leaves nothing in the record.
  it('is not carried out if it has waited for a lookup, while the coordinator restarted', () => {
    const { cluster, begin } = counting()
    cluster.rest(70_000)
    cluster.lookupMs = 500
    const id = begin('D', ADD, { elapsedMs: 10 })
    cluster.rest(100)
    cluster.restart('A')
    cluster.rest(5_000)
    assert.deepEqual(cluster.response(id), UNKNOWN)
  })

  it('is carried out if a plain value is still as the client saw it, and only then', () => {
    const { cluster, send } = counting()
    const match = [contextOf(cluster.put('A', 'plain', 0))]
    cluster.kill('A')
    const retry = (id: string, request: ClientRequest) => send('C', request, { id, elapsedMs: 100 })
    const put = { ...PUT, key: 'plain' }
    assert.deepEqual(retry('blind', put), UNKNOWN)
    assert.equal(told(retry('new', { ...put, key: 'new' })), 'ok')
    assert.equal(told(retry('bound', { ...put, conditions: { match } })), 'ok')
    assert.deepEqual(retry('late', { ...put, conditions: { match } }), UNKNOWN)
  })
})

describe('a retry where the first node declines requests', () => {
  /** The nodes in `busy` are too busy for any change. */
  function declining() {
    const busy = new Set<string>()
    const given = counting(undefined, busy)
    given.cluster.rest(20_000)
    const retry = (id: string) => given.send('D', ADD, { id, elapsedMs: 1_000 })
    return { ...given, busy, retry }
  }

  it('gets the first answer from the node that served it', () => {
    const { busy, first, retry, count } = declining()
    busy.add('A')
    const answer = first('D', ADD)
    assert.equal(told(answer), 'ok')
    assert.deepEqual(retry('one'), answer)
    busy.clear()
    assert.deepEqual([retry('one'), count()], [answer, [1]])
  })

  it('is carried out once if no node has run it, although several have written', () => {
    const { busy, retry, count } = declining()
    for (const [at, node] of [...'AB'].entries()) {
      busy.add(node)
      const answer = retry(node)
      assert.deepEqual([told(answer), retry(node), count()], ['ok', answer, [at + 1]])
    }
    busy.clear()
    assert.deepEqual([told(retry('last')), count()], ['ok', [3]])
  })

  it('names the failure of the first node if that has forgotten the earlier attempt', () => {
    const { cluster, busy, first, send, count } = declining()
    first('D', TAKE)
    cluster.restart('A')
    busy.add('A')
    const answer = send('D', TAKE, { elapsedMs: 1_000 })
    assert.deepEqual(
      [told(answer), answer.ok || answer.failure.details?.outcome],
      ['BUSY', 'unknown']
    )
    assert.deepEqual(count(), [1])
  })
})

describe('a request that names its predecessor', () => {
  const AFTER = { id: 'two', after: 'one' }

  it('is refused until that one has run, and the refusal is not kept', () => {
    const { send, count } = counting()
    assert.equal(told(send('B', ADD, AFTER)), 'PRECONDITION_FAILED')
    assert.deepEqual(
      [told(send('D', ADD)), told(send('B', ADD, AFTER)), count()],
      ['ok', 'ok', [2]]
    )
  })

  it('is refused if that one fails in flight', () => {
    const { cluster, begin, count } = counting()
    const [gone, next] = [begin('B', ADD), begin('B', ADD, AFTER)]
    cluster.feed('B', { type: 'client.gone', id: gone })
    cluster.settle()
    assert.deepEqual([told(cluster.response(next)), count()], ['PRECONDITION_FAILED', [0]])
  })
})

describe('a first attempt that its retry has overtaken', () => {
  type Counting = ReturnType<typeof counting>
  const DELETE = { op: 'delete', key: 'plain' } as const
  const SET = { op: 'put', key: 'plain', value: encodeValue('set'), over: 'set' } as const
  /** A is sure that it has missed nothing only a while after its start. */
  const started = (): Counting => {
    const given = counting()
    given.cluster.rest(100)
    return given
  }
  const overtake = ({ send }: Counting, request: ClientRequest, id = 'one') =>
    send('B', request, { id, elapsedMs: 10 })
  const faults: Record<string, (cluster: Cluster) => void> = {
    'at the next coordinator': (cluster) => cluster.kill('A'),
    'after a restart': (cluster) => cluster.restart('A'),
    'at a new first home': (cluster) => cluster.placementChanged('DBCA')
  }
  for (const [name, fault] of Object.entries(faults)) {
    it(`runs no handler again ${name}`, () => {
      for (const request of [ADD, TAKE]) {
        const given = started()
        assert.equal(told(overtake(given, request)), 'ok')
        fault(given.cluster)
        assert.deepEqual([given.first('D', request), given.count()], [UNKNOWN, [1]])
        assert.equal(told(given.send('D', request, { id: 'two', elapsedMs: 0 })), 'ok')
      }
    })

    it(`removes no later write ${name}, whether or not the retry found an object`, () => {
      for (const request of [DELETE, SET])
        for (const exists of [true, false]) {
          const given = started()
          const { cluster } = given
          if (exists) cluster.put('A', 'plain', 'earlier')
          const answer = overtake(given, request)
          assert.equal(
            answer.ok && 'dots' in answer && answer.dots.length,
            exists || request === SET ? 1 : 0
          )
          cluster.put('A', 'plain', 'later', { over: 'set' })
          fault(cluster)
          assert.deepEqual(given.first('D', request), UNKNOWN)
          assert.deepEqual(values(cluster.get('C', 'plain')), ['later'])
        }
    })
  }

  it('removes no later write if it found nothing to delete, and its node never heard that', () => {
    const { cluster, begin } = started()
    cluster.mute('A', 'D')
    begin('D', DELETE, { elapsedMs: 0 })
    cluster.rest(10)
    const attempt = { id: 'one', scope: '', elapsedMs: 10 }
    assert.equal(told(cluster.request('B', DELETE, { id: 'B', attempt })), 'ok')
    cluster.put('A', 'plain', 'later')
    cluster.rest(10_000)
    assert.deepEqual(values(cluster.get('C', 'plain')), ['later'])
  })

  it('is recognized among the latest retries of the object, and the vector does not grow with them', () => {
    const given = started()
    for (let at = 0; at < 3 * RECEIPTS; at++) overtake(given, ADD, `${at}`)
    given.cluster.kill('A')
    for (let at = 2 * RECEIPTS; at < 3 * RECEIPTS; at++)
      assert.deepEqual(given.send('D', ADD, { id: `${at}`, elapsedMs: 0 }), UNKNOWN)
    assert.equal(Object.keys(given.cluster.held('B', 'k').context).length, RECEIPTS + 1)
  })

  it('leaves its id free after ten minutes, and its place to the next receipt', () => {
    const given = started()
    overtake(given, ADD)
    given.cluster.rest(REMEMBERED_MS + 80_000)
    given.cluster.request('A', ADD)
    given.cluster.restart('A')
    given.cluster.rest(70_000)
    assert.equal(told(given.first('D', ADD)), 'ok')
    assert.equal(told(overtake(given, ADD, 'two')), 'ok')
    assert.equal(receiptsIn(given.cluster.held('B', 'k').context).length, 1)
  })

  it('gives the retry the context that a get gives', () => {
    const given = started()
    assert.deepEqual(contextOf(overtake(given, SET)), contextOf(given.cluster.get('C', 'plain')))
  })
})

it('a node that moves on to the next coordinator does not have a handler count twice', () => {
  let onRun = () => {}
  const { cluster, count } = counting(() => onRun())
  const context = contextOf(cluster.get('A', 'k'))
  onRun = () => cluster.cut('A', 'D')
  assert.equal(told(cluster.request('D', { ...ADD, context })), 'ok')
  assert.deepEqual(count(), [1])
})

it('a client that floods the memory for answers evicts only its own', () => {
  const dropped: string[] = []
  const answers = new RememberedAnswers((_, why) => dropped.push(why), 100_000)
  const response: ClientResponse = {
    ok: true,
    op: 'put',
    coordinator: 'A',
    context: {},
    usage: NO_USAGE,
    dots: []
  }
  const answer = { digest: 'digest', response }
  answers.add('modest', ['mine'], answer, 0)
  for (let at = 0; at < 1_000; at++) answers.add('flood', [`${at}`], answer, 1)
  assert.deepEqual(
    ['mine', '0', '999'].map((name) => answers.find(name, 2)),
    [answer, undefined, answer]
  )
  assert.ok(dropped.length > 750 && dropped.every((why) => why === 'full'))
})
