// Tests pending RPCs ("questions"). Each caller gets the answer of the node that it asked, or is
// told that there will be none, and never both.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Message } from '@halley/model'
import * as fc from 'fast-check'
import { record, show } from '../../model/test/words.ts'
import { type OwnedRecords, RemoteCopies, type RpcCaller, Rpcs } from '../src/rpc.ts'

const TIMELESS = { slowMs: 1_000, now: () => 0 }

/** Questions, what was sent (`B 1`), and what the askers heard (`k: stored`, `k: nothing`). */
function setUp(boot = 0) {
  const sent: string[] = []
  const heard: string[] = []
  const rpcs = new Rpcs({
    boot,
    ...TIMELESS,
    send: (to, message) => sent.push(`${to} ${message.id}`)
  })
  const caller = (name: string, then: () => void = () => {}): RpcCaller => ({
    answered: ({ type }) => {
      heard.push(`${name}: ${type}`)
      then()
    },
    unanswered: () => {
      heard.push(`${name}: nothing`)
      then()
    }
  })
  const ask = (to: string, key: string, until: number, then?: () => void): void =>
    rpcs.ask(to, until, (id) => ({ type: 'read', id, key }), caller(key, then))
  return { rpcs, sent, heard, ask }
}

const stored = (id: number): Message => ({ type: 'stored', id })

describe('rpcs', () => {
  it('have ids of their own, and never 0, which needs no answer', () => {
    const { sent, ask } = setUp()
    ask('B', 'k', 9)
    ask('C', 'k', 9)
    assert.deepEqual(sent, ['B 1', 'C 2'])
  })

  it('have other ids after each start, so that an answer to an RPC from before a crash is ignored', () => {
    const { rpcs, sent, heard, ask } = setUp(4_096)
    ask('B', 'k', 9)
    rpcs.answer('B', stored(1))
    assert.deepEqual(sent, ['B 4097'])
    assert.deepEqual(heard, [])
  })

  it('give permission to write only to the node that was asked, while they are open', () => {
    const { rpcs } = setUp()
    const message = (id: number): Message => ({ type: 'ping', id })
    const caller = { answered: () => {}, unanswered: () => {} }
    rpcs.ask('B', 9, message, { ...caller, confirm: () => 20 })
    rpcs.ask('B', 9, message, { ...caller, confirm: () => undefined })
    rpcs.ask('B', 9, message, caller)
    const answers = [1, 2, 3, 4].map((id) => rpcs.confirm('B', id))
    assert.deepEqual(answers, [true, false, false, false])
    assert.equal(rpcs.confirm('C', 1), false, 'C was not asked')
    assert.deepEqual(rpcs.expire(10), ['B', 'B'], 'who has leave is waited for')
    rpcs.answer('B', stored(1))
    assert.equal(rpcs.confirm('B', 1), false, 'nobody waits any more')
  })

  it('are closed by the first answer, and a second one is ignored', () => {
    const { rpcs, heard, ask } = setUp()
    ask('B', 'k', 9)
    rpcs.answer('B', stored(1))
    rpcs.answer('B', stored(1))
    assert.deepEqual(heard, ['k: stored'])
    assert.equal(rpcs.size, 0)
    assert.equal(rpcs.deadline(), undefined)
  })

  it('are extended for one node, but not beyond the given age', () => {
    const { rpcs, ask } = setUp()
    ask('B', 'k', 9)
    ask('C', 'k', 9)
    rpcs.postpone('B', 50, 20)
    rpcs.postpone('C', 30)
    assert.deepEqual([rpcs.expire(19), rpcs.expire(20), rpcs.expire(30)], [[], ['B'], ['C']])
  })

  // The peer has 1,000 ms after the lost time. But the RPC fails at 8,000 at the latest, and the
  // peer is not suspected if that has cut its time short.
  for (const [lostMs, failsAt, suspects] of [
    [0, 1_000, ['B']],
    [3_000, 4_000, ['B']],
    [7_500, 8_000, []]
  ] as const)
    it(`give a peer its whole time before it is suspected, if this node has lost ${lostMs} ms`, () => {
      let now = 0
      const rpcs = new Rpcs({ boot: 0, slowMs: 1_000, now: () => now, send() {} })
      rpcs.query('B', 1_000, { type: 'ping' }, () => {}, false)
      now = lostMs
      // What was lost before the RPC began does not count.
      rpcs.lostTime(lostMs + 500, 8_000)
      assert.equal(rpcs.deadline()?.at, failsAt)
      now = failsAt
      assert.deepEqual([rpcs.expire(now), rpcs.size], [suspects, 0])
    })

  it('can only be answered by the node that was asked', () => {
    const { rpcs, heard, ask } = setUp()
    ask('B', 'k', 9)
    rpcs.answer('C', stored(1))
    rpcs.answer('B', stored(2))
    assert.deepEqual(heard, [])
    assert.equal(rpcs.size, 1)
  })

  it('to a silent node fail, unless no other node can answer them', () => {
    const { rpcs, heard, ask } = setUp()
    ask('B', 'replaceable', 9)
    ask('C', 'elsewhere', 9)
    const caller = {
      isIrreplaceable: true,
      answered: () => {},
      unanswered: () => assert.fail('given up')
    }
    rpcs.ask('B', 9, (id) => ({ type: 'read', id, key: 'k' }), caller)
    rpcs.silent('B')
    assert.deepEqual([heard, rpcs.size], [['replaceable: nothing'], 2])
  })

  it('time out when they should, and name the node that was silent', () => {
    const { rpcs, heard, ask } = setUp()
    ask('B', 'k', 10)
    ask('B', 'l', 10)
    ask('C', 'm', 20)
    assert.deepEqual(rpcs.deadline(), { at: 10, reason: 'read times out' })
    assert.deepEqual(rpcs.expire(9), [])
    assert.deepEqual(rpcs.expire(10), ['B', 'B'])
    assert.deepEqual(heard, ['k: nothing', 'l: nothing'])
    assert.equal(rpcs.deadline()?.at, 20)
  })

  it('are given up at once if their node is lost, and those to other nodes are not', () => {
    const { rpcs, heard, ask } = setUp()
    ask('B', 'k', 10)
    ask('C', 'l', 10)
    ask('B', 'm', 10)
    rpcs.lost('B')
    rpcs.lost('B')
    assert.deepEqual(heard, ['k: nothing', 'm: nothing'])
    assert.deepEqual(rpcs.expire(10), ['C'])
  })

  it('may be asked again from within the news that the node is lost', () => {
    const { rpcs, heard, ask } = setUp()
    ask('B', 'k', 10, () => ask('B', 'again', 20))
    rpcs.lost('B')
    assert.deepEqual(heard, ['k: nothing'])
    assert.equal(rpcs.size, 1)
    rpcs.answer('B', stored(2))
    assert.deepEqual(heard, ['k: nothing', 'again: stored'])
  })

  it('are all closed if an asker reports another lost node from within its answer', () => {
    const { rpcs, heard, ask } = setUp()
    ask('B', 'k', 10, () => rpcs.lost('C'))
    ask('C', 'l', 10)
    assert.deepEqual(rpcs.expire(10), ['B'])
    assert.deepEqual(heard, ['k: nothing', 'l: nothing'])
    assert.equal(rpcs.size, 0)
  })
})

it('RPCs: whatever happens, each caller gets exactly one answer', async () => {
  const steps = fc.array(
    fc.record({
      does: fc.constantFrom('ask', 'ask', 'answer', 'lost', 'expire'),
      node: fc.constantFrom('B', 'C'),
      number: fc.nat(20)
    }),
    { maxLength: 60 }
  )
  await fc.assert(
    fc.property(steps, (list) => {
      const { rpcs, sent, heard, ask } = setUp()
      let now = 0
      for (const { does, node, number } of list) {
        if (does === 'ask') ask(node, `${sent.length + 1}`, now + number)
        if (does === 'answer') rpcs.answer(node, stored(number))
        if (does === 'lost') rpcs.lost(node)
        if (does === 'expire') rpcs.expire(++now)
      }
      assert.equal(rpcs.size, sent.length - heard.length)
      rpcs.expire(1_000)
      assert.deepEqual(
        heard.map((line) => Number(line.split(':')[0])).toSorted((a, b) => a - b),
        sent.map((_, at) => at + 1)
      )
      assert.equal(rpcs.deadline(), undefined)
    }),
    { seed: 92, numRuns: 300 }
  )
})

/** Sets up a remote read and a remote write at B. B's deadline is half of the request's. */
function setUpCopies() {
  const sent: Message[] = []
  const heard: string[] = []
  const rpcs = new Rpcs({ boot: 0, ...TIMELESS, send: (_, message) => sent.push(message) })
  const remote = new RemoteCopies(rpcs, {} as OwnedRecords, (until) => until / 2)
  const failed = (): void => void heard.push('failed')
  const read = (): void =>
    remote.read('B', 'k', 10, { onCopy: (copy) => void heard.push(show(copy)), failed })
  const write = (hint?: string): void =>
    remote.write(
      'B',
      { key: 'k', record: record('{a1} a1=x'), ...(hint === undefined ? {} : { hint }) },
      10,
      {
        stored: () => void heard.push('stored'),
        failed
      }
    )
  return { rpcs, sent, heard, read, write }
}

const WRONG: readonly Message[] = [
  { type: 'failed', id: 1, failure: { code: 'STORAGE_FAILED', message: '' } },
  { type: 'pong', id: 1 }
]

describe('a copy read at another node', () => {
  it('is the record that the node answers with', () => {
    const { rpcs, sent, heard, read } = setUpCopies()
    read()
    assert.deepEqual(sent, [{ type: 'read', id: 1, key: 'k' }])
    rpcs.answer('B', { type: 'record', id: 1, record: record('{b1} b1=y') })
    assert.deepEqual(heard, ['{b1} b1=y'])
  })

  for (const answer of [...WRONG, { type: 'stored', id: 1 } as const]) {
    it(`has failed with ${answer.type}`, () => {
      const { rpcs, heard, read } = setUpCopies()
      read()
      rpcs.answer('B', answer)
      assert.deepEqual(heard, ['failed'])
    })
  }

  it('has failed if the node takes longer than it may', () => {
    const { rpcs, heard, read } = setUpCopies()
    read()
    rpcs.expire(4)
    assert.deepEqual(heard, [])
    rpcs.expire(5)
    assert.deepEqual(heard, ['failed'])
  })
})

describe('a copy written at another node', () => {
  it('is stored when the node says so, with the hint that was sent', () => {
    const { rpcs, sent, heard, write } = setUpCopies()
    write()
    write('C')
    const copy = { type: 'write', key: 'k', record: record('{a1} a1=x') }
    assert.deepEqual(sent, [
      { ...copy, id: 1 },
      { ...copy, id: 2, hint: 'C' }
    ])
    rpcs.answer('B', { type: 'stored', id: 2 })
    assert.deepEqual(heard, ['stored'])
  })

  for (const answer of [...WRONG, { type: 'record', id: 1, record: record('{} ') } as const]) {
    it(`has failed with ${answer.type}`, () => {
      const { rpcs, heard, write } = setUpCopies()
      write()
      rpcs.answer('B', answer)
      assert.deepEqual(heard, ['failed'])
    })
  }

  it('has failed if the node is lost, or takes longer than it may', () => {
    const { rpcs, heard, write } = setUpCopies()
    write()
    rpcs.lost('B')
    write()
    rpcs.expire(5)
    assert.deepEqual(heard, ['failed', 'failed'])
  })
})
