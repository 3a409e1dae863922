// Whose records a node merges on an open network. The homes of every key are A, B and C; D and E
// follow them in the list.
// src/replica/senders.ts explains the verdicts: unguarded, proved, beside, forged and late.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type Message,
  type NodeId,
  type ObjectRecord,
  ownedKey,
  positionOf,
  type Sibling,
  sameRecord,
  sha256,
  stubOf
} from '@halley/model'
import { record } from '../../model/test/words.ts'
import { TRUSTED_MEMBERS } from '../src/preference-lists.ts'
import { HOMES_MISSING } from '../src/repair/missing-homes.ts'
import { isRefusedAsLate, judge } from '../src/replica/senders.ts'
import { everything, Homes, type HomesOptions } from './homes.ts'

const KEY = 'k'
const MINUTE = 60_000
// Incarnation ids. Only a node that has held a copy of the object knows OWN.
const [OWN, FOREIGN] = ['1'.repeat(16), '2'.repeat(16)]
const CODE = { source: 'guard', hash: sha256('guard'), handlers: ['onUpdate'] }

function recordOf(text: string, parts: Partial<Sibling>): ObjectRecord {
  const { siblings, ...rest } = record(text)
  return { ...rest, siblings: siblings.map((one) => ({ ...one, writtenAt: 2_000_000, ...parts })) }
}

// The object at the homes, E's later version of it, and another object that E has put beside it.
const REAL = recordOf('{a1} a1=mine', { born: OWN, code: CODE })
const LATER = recordOf('{a1 e1} e1=later', { born: OWN, code: CODE })
const SIBLING = recordOf('{e1} e1=theirs', { born: FOREIGN })

/** Records with which E tries to change the object without knowing OWN. */
const FORGED: Record<string, ObjectRecord> = {
  'a value over it': recordOf('{a1 e1} e1=theirs', { born: FOREIGN }),
  'a tombstone': recordOf('{a1 e1} e1=theirs', {
    born: FOREIGN,
    kind: 'tombstone',
    state: new Uint8Array(0)
  }),
  'only a context': { context: { ...REAL.context, ...SIBLING.context }, siblings: [] },
  'another version under its dot': recordOf('{a1 e1} a1=theirs', { born: FOREIGN, code: CODE }),
  'a version that claims more homes': recordOf('{a1 e1} e1=theirs', {
    born: FOREIGN,
    quorum: { n: 5, r: 1, w: 1 }
  }),
  'a sibling that no partition explains': SIBLING
}

/** Five running nodes. `{ AB: REAL }` gives A and B that copy. */
function started(held: Record<string, ObjectRecord>, options: HomesOptions = {}): Homes {
  const homes = new Homes('ABCDE', { isOpenNetwork: true, limitsCopies: true, ...options })
  for (const [names, copy] of Object.entries(held))
    for (const name of names) homes.hold(name, KEY, copy)
  // An object with five homes makes all nodes compare their copies.
  for (const name of 'ABCDE')
    homes.hold(name, 'wide', recordOf('{a1} a1=x', { quorum: { n: 5, r: 1, w: 1 } }))
  homes.start((name) => ({
    complete: true,
    of: (n) => (homes.list.indexOf(name) < n ? everything(homes.list.slice(0, n)).of(n) : [])
  }))
  return homes
}

function write(homes: Homes, from: NodeId, to: NodeId, copy: ObjectRecord, hint?: NodeId): void {
  homes.forge(from, to, { type: 'write', id: 1, key: KEY, record: copy, ...(hint && { hint }) })
}

/** How A decides about the node's record. */
function decision(homes: Homes, from: NodeId, copy: ObjectRecord, key = KEY): string {
  let result = 'undecided'
  homes
    .core('A')
    .background(homes.now)
    .senders.admit({ from, key, record: copy }, (refusal) => {
      if (refusal === undefined) result = 'admitted'
      else result = isRefusedAsLate(refusal) ? 'late' : 'refused'
    })
  homes.pass(1_000, () => result !== 'undecided')
  return result
}

function assertHeld(homes: Homes, names: string, expected: ObjectRecord): void {
  for (const name of names) {
    const copy = homes.held(name, KEY)
    assert.ok(sameRecord(copy, expected), name)
    assert.deepEqual(copy.siblings, expected.siblings, name)
  }
}

for (const [what, forged] of Object.entries(FORGED))
  describe(`a node that is no replica cannot bring in ${what}`, () => {
    it('by a write, also to a home that lacks the object, or through a stand-in or an extra copy', () => {
      const homes = started({ AB: REAL })
      for (const home of 'CBA') write(homes, 'E', home, forged)
      write(homes, 'E', 'D', forged, 'A')
      homes.forge('E', 'D', { type: 'lease', id: 2, key: KEY, forMs: MINUTE, bytes: 100 })
      write(homes, 'E', 'D', forged)
      homes.pass(3 * MINUTE)
      assertHeld(homes, 'ABC', REAL)
      assert.deepEqual(homes.held('D', KEY).context, {})
    })

    it('as a leftover, or by anti-entropy', () => {
      const homes = started({ ABC: REAL, E: forged })
      homes.pass(3 * MINUTE)
      assertHeld(homes, 'ABC', REAL)
    })

    it('as the first answer to a read', () => {
      const homes = started({ BC: REAL })
      const late: [NodeId, Message][] = []
      homes.bend = (from, message) => {
        if (message.type !== 'record') return message
        if ('BC'.includes(from)) return void late.push([from, message])
        return 'DE'.includes(from) ? { ...message, record: forged } : message
      }
      const found: ObjectRecord[] = []
      homes.heard = (_, __, effect) =>
        void (effect.type === 'reconciled' && found.push(effect.reconciled.record))
      homes.core('A').read(1, KEY, { everyone: false, maybeNew: false }, homes.now)
      homes.pass(50)
      for (const [from, message] of late) homes.forge(from, 'A', message)
      homes.pass(50)
      assert.deepEqual(found, [REAL])
      assertHeld(homes, 'ABC', REAL)
    })
  })

it('a node that is no replica gets no copy by listing the key under a larger N', () => {
  const bait = recordOf('{a1} a1=bait', { born: FOREIGN, quorum: { n: 5, r: 1, w: 1 } })
  const homes = started({ ABC: LATER, E: bait })
  const leaked: Message[] = []
  homes.bend = (from, message) => {
    if (from !== 'E' && message.type === 'write' && message.key === KEY) leaked.push(message)
    // E's questions about versions are dropped, so that E keeps its bait.
    return from === 'E' && message.type === 'versions' ? undefined : message
  }
  homes.pass(3 * MINUTE)
  assert.deepEqual(leaked, [])
  assertHeld(homes, 'E', bait)
})

it('a former home drops its copy when the object has lowered its N', () => {
  const homes = started({
    ABC: LATER,
    E: recordOf('{a1} a1=mine', { born: OWN, code: CODE, quorum: { n: 5, r: 3, w: 3 } })
  })
  homes.pass(3 * MINUTE)
  assertHeld(homes, 'ABC', LATER)
  for (const name of 'DE') assert.deepEqual(homes.held(name, KEY).context, {})
})

it('a former home drops a superseded copy that the homes refuse, although they have pruned an entry of it', () => {
  const homes = started({
    ABC: LATER,
    E: recordOf('{a1 b1} a1=rival', { born: FOREIGN, code: CODE })
  })
  homes.pass(3 * MINUTE)
  assertHeld(homes, 'ABC', LATER)
  assert.deepEqual(homes.held('E', KEY).context, {})
})

it('a former home drops a copy that the homes refuse, although pruning has brought back a version that it supersedes', () => {
  const again = recordOf('{a1 e1} e1=again', { born: FOREIGN, code: CODE })
  const revived = { ...again, siblings: [...REAL.siblings, ...again.siblings] }
  const homes = started({ ABC: revived, E: again })
  homes.pass(3 * MINUTE)
  assertHeld(homes, 'ABC', revived)
  assert.deepEqual(homes.held('E', KEY).context, {})
})

for (const failure of [HOMES_MISSING, { code: 'NOT_A_HOME', message: 'withheld' }])
  for (const [liar, isLate, end] of [
    ['D', true, 'reconciled'],
    ['D', false, 'unread'],
    ['B', true, 'unread']
  ] as const)
    it(`${failure.code} from ${liar}, which came ${isLate ? 'after' : 'with'} the others, leaves an absent key ${end}`, () => {
      const cameAfter = (node: NodeId, other: NodeId) => isLate && node === liar && other !== liar
      const homes = started({}, { standings: { ...TRUSTED_MEMBERS, cameAfter } })
      const ends: string[] = []
      homes.bend = (from, message) =>
        from === liar && message.type === 'record'
          ? { type: 'failed', id: message.id, failure }
          : message
      homes.heard = (_, __, { type }) => void ends.push(type)
      homes.core('A').read(1, KEY, { everyone: false, maybeNew: false }, homes.now)
      homes.pass(50)
      assert.deepEqual(ends, [end])
    })

describe('the homes take from a node that is no replica', () => {
  it('a later version, which shows that it has held the object', () => {
    const homes = started({ ABC: REAL, E: LATER })
    homes.pass(3 * MINUTE)
    assertHeld(homes, 'ABC', LATER)
  })

  it('an object that they lack', () => {
    const homes = started({ E: REAL })
    homes.pass(3 * MINUTE)
    assertHeld(homes, 'ABC', REAL)
  })

  it('a sibling, once it has been away', () => {
    const homes = started({ ABC: REAL, E: SIBLING })
    homes.kill('E')
    homes.restart('E')
    write(homes, 'E', 'A', SIBLING)
    homes.pass(3 * MINUTE)
    for (const home of 'ABC') assert.equal(homes.held(home, KEY).siblings.length, 2)
  })

  it('an object that was deleted and put again while it was away, but only as a rival', () => {
    const again = recordOf('{a1 e2} e2=again', { born: FOREIGN, code: CODE })
    const homes = started({ ABC: REAL, E: again })
    for (const home of 'ABC')
      for (const event of ['down', 'up'] as const) homes.core(home)[event]('E', homes.now)
    homes.pass(3 * MINUTE)
    for (const home of 'ABC')
      assert.deepEqual(
        new Set(homes.held(home, KEY).siblings.map(({ state }) => state)),
        new Set([REAL, again].map(({ siblings }) => siblings[0]!.state))
      )
    assert.deepEqual(homes.held('E', KEY).context, {})
  })

  it('anything, if they have named it', () => {
    const homes = started({ ABC: REAL }, { exporters: ['E'] })
    write(homes, 'E', 'A', FORGED['a value over it'] as ObjectRecord)
    homes.pass(3 * MINUTE)
    assertHeld(homes, 'ABC', FORGED['a value over it'] as ObjectRecord)
  })
})

describe('a former holder', () => {
  /** All nodes see these neighbours, which are nearest to the key in the order of the alphabet. */
  function see(homes: Homes, names: string, ms: number): void {
    const neighbours = [...names].map((id) => {
      const position = Buffer.alloc(32)
      position.writeUInt32BE((positionOf(KEY).high ^ (id.charCodeAt(0) << 29)) >>> 0)
      return { id, position }
    })
    for (const name of names)
      homes.core(name).background(homes.now).take({ type: 'placement.neighbours', neighbours })
    homes.pass(ms)
  }

  /** A, B and C hold REAL, and no node has come or gone for eleven minutes. */
  function settled(options: HomesOptions = {}): Homes {
    const homes = new Homes('ABCDE', {
      isOpenNetwork: true,
      limitsCopies: true,
      graceMs: 60 * MINUTE,
      ...options
    })
    for (const name of 'ABC') homes.hold(name, KEY, REAL)
    homes.start(() => everything([...'ABC']))
    see(homes, 'ABCDE', 11 * MINUTE)
    return homes
  }

  it('loses its power over a guarded object ten minutes after the homes have settled', () => {
    const homes = settled()
    const deleted = recordOf('{a1 e1} e1=x', {
      born: OWN,
      kind: 'tombstone',
      state: new Uint8Array(0)
    })
    for (const late of [LATER, deleted, recordOf('{e1} e1=beside', { born: OWN, code: CODE })])
      for (const home of 'ABC') write(homes, 'E', home, late)
    homes.pass(MINUTE)
    assertHeld(homes, 'ABC', REAL)
  })

  it('is late for any object with code, but not for a plain value, and never if it is named', () => {
    const homes = settled({ exporters: ['D'] })
    const isLate = (node: NodeId, hasCode: boolean): boolean => {
      const known = recordOf('{a1} a1=mine', hasCode ? { code: { ...CODE, handlers: [] } } : {})
      return homes.core('A').background(homes.now).senders.isLate(node, KEY, known)
    }
    assert.deepEqual(
      [isLate('E', true), isLate('E', false), isLate('D', true)],
      [true, false, false]
    )
  })

  it('may hand over as a visiting node, unlike one that was never a home, also to a home that lacks the object', () => {
    for (const wasHome of [true, false])
      for (const holders of ['ABC', 'BC']) {
        const homes = started(
          { [holders]: REAL },
          { standings: { ...TRUSTED_MEMBERS, isVisitor: (node) => node === 'E' } }
        )
        if (wasHome) see(homes, 'ABCE', 0)
        see(homes, 'ABC', 0)
        write(homes, 'E', 'A', LATER)
        homes.pass(MINUTE)
        assertHeld(homes, 'A', wasHome ? LATER : REAL)
      }
  })

  const source = stubOf({ version: 1, hash: CODE.hash })
  const instance = recordOf('{e2} e2=forged', {
    born: FOREIGN,
    code: { ...CODE, source, hash: sha256(source) }
  })

  it('brings in an instance from afar while it hands over, unlike a visiting node, which can import only plain objects', () => {
    const standings = { ...TRUSTED_MEMBERS, isVisitor: (node: NodeId) => node === 'E' }
    const homes = started({}, { standings })
    homes.list = [...'ABCD']
    assert.deepEqual(
      [decision(homes, 'E', instance), decision(homes, 'E', REAL)],
      ['refused', 'admitted']
    )
    standings.leaving = ['E']
    assert.equal(decision(homes, 'E', instance), 'admitted')
  })

  it('is not late with a copy that the other homes have too', () => {
    const homes = settled()
    for (const home of 'BC') homes.hold(home, KEY, LATER)
    assert.equal(decision(homes, 'E', LATER), 'admitted')
  })

  it('brings in an instance that the homes lack only while it is near the key', () => {
    const decoy = recordOf('{e1} e1=decoy', { born: FOREIGN, code: { ...CODE, handlers: [] } })
    for (const [list, before, isTaken] of [
      ['ABCD', [], false],
      ['ABCD', [decoy], false],
      ['ABCDE', [], true]
    ] as const) {
      const homes = new Homes('ABCDE', { isOpenNetwork: true, limitsCopies: true })
      homes.list = [...list]
      homes.start(() => everything([...'ABC']))
      see(homes, 'ABCDE', 11 * MINUTE)
      for (const copy of [...before, instance]) {
        write(homes, 'E', 'A', copy)
        homes.pass(1_000)
      }
      assert.equal(
        homes.held('A', KEY).siblings.some(({ code }) => code?.source === source),
        isTaken
      )
    }
  })

  it('cannot bring its copy in through a read either', () => {
    const homes = settled()
    const found: ObjectRecord[] = []
    const late: [NodeId, Message][] = []
    homes.bend = (from, message) => {
      if (message.type !== 'record') return message
      return 'BC'.includes(from) ? void late.push([from, message]) : { ...message, record: LATER }
    }
    homes.heard = (_, __, effect) =>
      void (effect.type === 'reconciled' && found.push(effect.reconciled.record))
    // A home that has lost its copy asks the next nodes too.
    homes.disk('A').write({ key: KEY, forgotten: true, hints: [], unhints: [] })
    homes.core('A').read(1, KEY, { everyone: false, maybeNew: false }, homes.now)
    homes.pass(50)
    for (const [from, message] of late) homes.forge(from, 'A', message)
    homes.pass(50)
    assert.deepEqual(found, [REAL])
  })

  it('keeps it while it may have stood in, or has been away since for less than the grace time', () => {
    for (const [away, awayMs, expected] of [
      ['', 0, LATER],
      ['D', 30 * MINUTE, LATER],
      ['D', 61 * MINUTE, REAL],
      ['', 11 * MINUTE, REAL]
    ] as const) {
      const homes = settled()
      see(homes, 'ABDE', 0)
      see(homes, 'ABCDE', 0)
      see(homes, 'ABCDE'.replace(away, ''), awayMs)
      see(homes, 'ABCDE', 0)
      write(homes, 'D', 'A', LATER)
      homes.pass(50)
      assertHeld(homes, 'A', expected)
    }
  })

  for (const hint of [undefined, 'A'])
    it(`does not lose the only copy of a write, which becomes a rival${hint ? ', in spite of a hint' : ''}`, () => {
      const homes = settled()
      // As if it had been cut off, and had written this itself.
      for (const home of 'ABC')
        for (const event of ['down', 'up'] as const) homes.core(home)[event]('D', homes.now)
      write(homes, 'B', 'D', LATER, hint)
      homes.pass(5 * MINUTE)
      for (const home of 'ABC') {
        const { siblings } = homes.held(home, KEY)
        const parties = siblings.map(({ born, state }) => [born === OWN, state])
        assert.deepEqual(parties.sort(), [
          [false, LATER.siblings[0]!.state],
          [true, REAL.siblings[0]!.state]
        ])
      }
      assert.deepEqual(homes.held('D', KEY).context, {})
    })
})

it('a stand-in takes the write of a coordinator that has noticed first that the homes are gone', () => {
  const homes = started({})
  homes.bend = (from, message) => ('ABC'.includes(from) ? undefined : message)
  write(homes, 'D', 'E', REAL, 'B')
  homes.pass(600)
  assertHeld(homes, 'E', REAL)
})

it('a node that the homes show no copy does not take the key for free, even for a put', () => {
  const homes = started({ ABC: REAL })
  const ends: string[] = []
  homes.heard = (_, __, effect) =>
    void ends.push(effect.type === 'unread' ? effect.failure.code : effect.type)
  homes.core('E').read(1, KEY, { everyone: false, maybeNew: true }, homes.now)
  homes.pass(50)
  assert.deepEqual(ends, ['READ_QUORUM_UNMET'])
})

it('the next node counts as a replica if a home is full, and can create nothing if a home withholds its copy', () => {
  const [full, withheld] = [started({ ABC: REAL }), started({})]
  const failure = { code: 'NOT_A_HOME', message: '' }
  full.bend = (from, message) =>
    from === 'B' && message.type === 'record' ? { ...message, full: true } : message
  withheld.bend = (from, message) =>
    from === 'B' && message.type === 'record'
      ? { type: 'failed', id: message.id, failure }
      : message
  const siblings = [full, withheld].map((homes) => {
    write(homes, 'D', 'A', SIBLING)
    homes.pass(1_000)
    return homes.held('A', KEY).siblings.length
  })
  assert.deepEqual(siblings, [2, 0])
})

it('a node that is on no list may add a rival only while it hands over', () => {
  for (const leaving of [[], ['E']]) {
    const homes = started({ ABC: REAL }, { standings: { ...TRUSTED_MEMBERS, leaving } })
    homes.list = [...'ABCD']
    for (const event of ['down', 'up'] as const) homes.core('A')[event]('E', homes.now)
    write(homes, 'E', 'A', SIBLING)
    homes.pass(1_000)
    assert.equal(homes.held('A', KEY).siblings.length, 1 + leaving.length)
  }
})

it('a stranger cannot explain a rival by the absence of a visiting node, or by a node that merely connects', () => {
  const homes = started(
    { ABC: REAL },
    { standings: { ...TRUSTED_MEMBERS, isVisitor: (node) => node === 'E' } }
  )
  for (const event of ['down', 'up'] as const) homes.core('A')[event]('E', homes.now)
  write(homes, 'E', 'A', SIBLING)
  homes.pass(1_000)
  assertHeld(homes, 'A', REAL)
})

it('a node that is no home cannot make a guard seem deleted when a home asks about an offer', () => {
  const homes = started({ ABC: REAL })
  homes.bend = (from, message) =>
    from === 'D' && message.type === 'record'
      ? { ...message, record: FORGED['a tombstone']! }
      : message
  write(homes, 'E', 'A', FORGED['a value over it']!)
  homes.pass(1_000)
  assertHeld(homes, 'A', REAL)
})

it('a record is forged if it displaces any version of a guard that it does not name', () => {
  const both = recordOf('{a1 b1} a1=mine b1=too', { born: OWN, code: CODE })
  assert.equal(judge(both, FORGED['a value over it']!, 0), 'forged')
  assert.equal(judge(REAL, FORGED['another version under its dot']!, 0), 'forged')
})

it('an object that follows the known one is judged as a change of it, unless it has been made a rival since', () => {
  const following = (of: string) =>
    recordOf('{e1} e1=again', { born: FOREIGN, predecessors: { of, incarnations: [OWN] } })
  assert.equal(judge(REAL, following(FOREIGN), 0), 'proved')
  assert.equal(judge(REAL, following('3'.repeat(16)), 0), 'beside')
})

it("a stranger's record is admitted if it adds nothing, and its forgery is not invited back as a rival", () => {
  const homes = started({ ABC: LATER })
  assert.equal(decision(homes, 'E', SIBLING), 'admitted')
  assert.equal(decision(homes, 'E', recordOf('{a1 e2} e2=theirs', { born: FOREIGN })), 'refused')
})

it('a node that has never stored cannot pass off a change of a guard as a rival', () => {
  const homes = started(
    { ABC: REAL },
    { standings: { ...TRUSTED_MEMBERS, isVisitor: (node) => node === 'E' } }
  )
  homes.core('A').background(homes.now).senders.wasApart()
  const backdated = (born: string) => recordOf('{e1} e1=theirs', { born, writtenAt: 0 })
  assert.deepEqual(
    [OWN, FOREIGN].map((born) => decision(homes, 'E', backdated(born))),
    ['refused', 'admitted']
  )
})

it('a node counts as a replica if enough nodes before it are down or failing', () => {
  const homes = started({ ABC: REAL })
  homes.kill('B')
  assert.equal(decision(homes, 'E', SIBLING), 'refused')
  const failure = { code: 'BUSY', message: '' }
  homes.bend = (from, message) =>
    from === 'C' && message.type === 'record'
      ? { type: 'failed', id: message.id, failure }
      : message
  assert.equal(decision(homes, 'E', SIBLING), 'admitted')
})

it('a home that is full counts the next node as a replica', () => {
  const homes = started({ ABC: REAL }, { storageBytes: 1 })
  assert.equal(decision(homes, 'D', SIBLING), 'refused')
  write(homes, 'B', 'A', SIBLING)
  assert.equal(decision(homes, 'D', SIBLING), 'admitted')
})

it('the sender does not matter for an owned key, whose entries are verified instead', () => {
  const homes = started({})
  homes.list = [...'BCDAE']
  const keys = [KEY, ownedKey(`${Buffer.alloc(32, 1).toString('base64url')}/name`)]
  assert.deepEqual(
    keys.map((key) => decision(homes, 'E', SIBLING, key)),
    ['refused', 'admitted']
  )
})
