// The decisions of one quorum read: which nodes it asks, when it ends, which homes are repaired.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { record, show } from '../../model/test/words.ts'
import { QuorumRead } from '../src/coordinate/quorum-read.ts'

const EMPTY = '{}'

interface Setting {
  /** The node that reads. By default it is none of the list. */
  readonly self?: string
  readonly list?: string
  /** N.R.W */
  readonly quorum?: string
  readonly down?: string
  /** Nodes that have joined lately. */
  readonly fresh?: string
  /** Further nodes that the reader knows. */
  readonly beyond?: string
  readonly everyone?: boolean
  readonly maybeNew?: boolean
  readonly replaces?: boolean
  readonly strict?: boolean
  /** The homes in the order in which a narrow read asks them. */
  readonly narrow?: string
}

/**
 * Starts a read of `list` (one letter a node). `asks` has the nodes that it asks first. `hear`
 * takes events: `B says {b1} b1=x`, `B full, {b1} b1=x` (B has no free storage), `B is silent` and
 * `time passes`. For each, it returns the read's phase (see quorum-read.ts) and the further nodes
 * that it asks.
 */
function reading({
  self = 'Z',
  list = 'ABCDE',
  quorum = '3.2.2',
  down = '',
  fresh = '',
  beyond = '',
  everyone = false,
  maybeNew = false,
  replaces = false,
  strict = false,
  narrow
}: Setting = {}): {
  machine: QuorumRead
  asks: string
  hear: (...said: string[]) => string[]
} {
  const [n = 0, r = 0, w = 0] = quorum.split('.').map(Number)
  const isDown = (node: string): boolean => down.includes(node)
  const order =
    narrow === undefined
      ? {}
      : { narrow: (homes: readonly string[]) => [...narrow].filter((home) => homes.includes(home)) }
  const machine = new QuorumRead({
    self,
    list: [...list],
    quorum: { n, r, w },
    strict,
    isDown,
    standings: {
      isNew: (node) => fresh.includes(node),
      isLatecomer: (node) => fresh.includes(node)
    },
    leaving: [],
    around: () => [...list, ...beyond],
    everyone,
    maybeNew,
    replaces,
    ...order
  })
  const asks = machine.start().join('')
  const hear = (...said: string[]): string[] =>
    said.map((line) => {
      const [node = '', ...rest] = line.split(' ')
      const more =
        rest[0] === 'says' || rest[0] === 'full,'
          ? machine.answered(node, record(rest.slice(1).join(' ')), rest[0] === 'full,')
          : rest[0] === 'is'
            ? machine.unanswered(node)
            : machine.late()
      return more.length === 0 ? machine.phase : `${machine.phase}, asks ${more.join('')}`
    })
  return { machine, asks, hear }
}

describe('quorum read: the nodes that it asks first', () => {
  const table: [string, Setting, string][] = [
    ['the N homes', {}, 'ABC'],
    ['a fallback for each home that is down', { down: 'AC' }, 'DBE'],
    ['no fallback that is down itself', { down: 'AD' }, 'EBC'],
    ['fewer than N where there are no more', { list: 'AB' }, 'AB'],
    ['nobody where all are down', { down: 'ABCDE' }, ''],
    ['one with N = 1', { quorum: '1.1.1' }, 'A']
  ]
  for (const [what, setting, expected] of table) {
    it(what, () => assert.equal(reading(setting).asks, expected))
  }
})

describe('quorum read: when it ends', () => {
  it('settles at R answers, and is settled when all nodes that were asked have answered', () => {
    const { hear } = reading()
    assert.deepEqual(hear('B says {a1} a1=x', 'A says {}', 'C says {}'), [
      'reading',
      'settling',
      'settled'
    ])
  })

  it('asks a fallback for a home that is silent', () => {
    const { hear } = reading()
    assert.deepEqual(
      hear('A says {a1} a1=x', 'B is silent', 'C is silent', 'E says {}', 'D says {}'),
      ['reading', 'reading, asks D', 'reading, asks E', 'settling', 'settled']
    )
  })

  it('asks no further node once R have answered', () => {
    const { hear } = reading()
    assert.deepEqual(hear('A says {a1} a1=x', 'B says {}', 'C is silent'), [
      'reading',
      'settling',
      'settled'
    ])
  })

  it('fails only when no node is left to ask, and says how many answered', () => {
    const { machine, hear } = reading({ list: 'ABCD' })
    assert.deepEqual(hear('A says {}', 'B is silent', 'C is silent', 'D is silent'), [
      'reading',
      'reading, asks D',
      'reading',
      'failed'
    ])
    assert.deepEqual(machine.count, { need: 2, got: 1 })
  })

  it('fails at once if all nodes are down', () => {
    assert.equal(reading({ down: 'ABCDE' }).machine.phase, 'failed')
  })

  it('asks no further node after stopAsking', () => {
    const { machine, hear } = reading()
    machine.stopAsking()
    assert.deepEqual(hear('A is silent', 'B is silent', 'C says {}'), [
      'reading',
      'reading',
      'failed'
    ])
  })

  it('waits for all nodes if the scope says so', () => {
    const { hear } = reading({ everyone: true })
    assert.deepEqual(hear('A says {a1} a1=x', 'B says {}', 'C is silent', 'D says {}'), [
      'reading',
      'reading',
      'reading, asks D',
      'settled'
    ])
  })

  it('reports which nodes were asked and did not answer', () => {
    const { machine, hear } = reading({ everyone: true, list: 'ABC' })
    hear('A says {a1} a1=x', 'B says {}', 'C is silent')
    const answers = [...machine.answers].map(
      ([node, answer]) => `${node}: ${answer ? show(answer) : 'nothing'}`
    )
    assert.deepEqual(answers, ['A: {a1} a1=x', 'B: {}', 'C: nothing'])
    assert.equal(machine.phase, 'settled')
  })
})

describe('quorum read: the object seems not to exist', () => {
  it('finds the object at former homes, if newer nodes are nearer to the key', () => {
    const { machine, hear } = reading({ list: 'ABCDEFGH' })
    assert.deepEqual(hear('A says {}', 'B says {}', 'D says {}', 'E says {a1} a1=x'), [
      'reading',
      'reading, asks DE',
      'reading',
      'settling'
    ])
    assert.equal(show(machine.record), '{a1} a1=x')
    assert.deepEqual(machine.stale, ['A', 'B', 'D'])
  })

  it('ends only when the former homes have answered, or will not', () => {
    const { hear } = reading({ list: 'ABCDEFGH' })
    assert.deepEqual(
      hear('A says {}', 'B says {}', 'C says {}', 'D says {}', 'E is silent', 'F says {}'),
      ['reading', 'reading, asks DE', 'reading', 'reading', 'reading, asks F', 'settled']
    )
  })

  it('asks the former homes at once if the node that reads is a home and knows nothing', () => {
    const { hear } = reading({ self: 'A', list: 'ABCDEFGH' })
    assert.deepEqual(hear('A says {}', 'B says {}', 'C says {}', 'E says {}', 'D says {}'), [
      'reading, asks DE',
      'reading',
      'reading',
      'reading',
      'settled'
    ])
  })

  it('asks more former homes if a write needs fewer copies', () => {
    const { hear } = reading({ self: 'A', list: 'ABCDEFGH', quorum: '3.1.1' })
    assert.deepEqual(hear('A says {}'), ['reading, asks DEF'])
  })

  it('fails if too few homes have answered, because fallbacks may not know an object that exists', () => {
    const { machine, hear } = reading({ down: 'AB' })
    assert.deepEqual(hear('C says {}', 'D says {}', 'E says {}'), ['reading', 'reading', 'failed'])
    assert.equal(machine.isUnsure, true)
    assert.deepEqual(machine.count, { need: 2, got: 1 })
  })

  it('believes fallbacks if it is for a put, which writes beside whatever there is', () => {
    const { hear } = reading({ down: 'AB', maybeNew: true })
    assert.deepEqual(hear('C says {}', 'D says {}', 'E says {}'), ['reading', 'reading', 'settled'])
  })

  it('seeks the former homes for a set, and then goes ahead unless a copy is withheld', () => {
    for (const isWithheld of [false, true]) {
      const { machine, hear } = reading({
        list: 'ABCDEFGH',
        fresh: 'ABCDE',
        maybeNew: true,
        replaces: true
      })
      hear(...[...'ABCDE'].map((node) => `${node} says {}`))
      assert.ok(machine.answers.has('H'))
      for (const node of 'FGH') machine.unanswered(node, isWithheld)
      assert.equal(machine.phase, isWithheld ? 'failed' : 'settled')
    }
  })

  it('counts the answer of a fallback that knows the object', () => {
    const { hear } = reading({ down: 'AB' })
    assert.deepEqual(hear('D says {a1} a1=x', 'E says {}'), ['reading', 'settling'])
  })

  it('asks as far as the last former home if many nodes have joined, and needs R of them', () => {
    const setting = { list: 'ABCDEFGHI', fresh: 'ABCDE' }
    const empty = ['A', 'B', 'C', 'D', 'E', 'F'].map((node) => `${node} says {}`)
    assert.deepEqual(
      reading(setting)
        .hear(...empty)
        .slice(1, 3),
      ['reading, asks DE', 'reading, asks FGH']
    )
    assert.equal(
      reading(setting)
        .hear(...empty, 'G says {}', 'H says {}')
        .at(-1),
      'settled'
    )
    assert.equal(
      reading(setting)
        .hear(...empty, 'G is silent', 'H is silent', 'I says {}')
        .at(-1),
      'failed'
    )
  })

  it('asks the whole list if it knows no former homes, unless it reads for a put', () => {
    const setting = { list: 'ABCDEFG', fresh: 'ABCDEF' }
    const empty = ['A says {}', 'B says {}', 'C says {}']
    assert.equal(reading(setting).hear(...empty)[2], 'reading, asks FG')
    assert.equal(reading({ ...setting, maybeNew: true }).hear(...empty)[2], 'reading')
  })

  // An early node became a home before its neighbours held any copy.
  for (const [early, steps] of [
    ['BDE', ['reading, asks DE', 'settled']],
    ['BD', ['reading, asks DE', 'reading, asks FGHIJKL']]
  ] as const)
    it(`asks new nodes until N of them are early, if ${early} are`, () => {
      const { machine, hear } = reading({ list: 'ABCDEFGHIJKL', fresh: 'ABCDEFGHIJKL' })
      for (const node of early) machine.early.add(node)
      const heard = hear(...[...'ABCDE'].map((node) => `${node} says {}`))
      assert.deepEqual([heard[1], heard[4]], steps)
    })

  it('asks the former homes that newcomers have pushed off the list, and needs R of them', () => {
    const list = 'ABCDEFGHIJKLMNOPQRST'
    const { hear, machine } = reading({ list, fresh: `${list}U`, beyond: 'UVWXY' })
    assert.equal(
      hear(...[...list].map((node) => `${node} says {}`))[2],
      `reading, asks ${list.slice(5)}VWX`
    )
    assert.equal(hear('V says {}', 'W is silent', 'X is silent').at(-1), 'failed')
    assert.equal(machine.isUnsure, true)
  })

  it('does not conclude that there is no object if a node withholds its copy', () => {
    const { machine, hear } = reading()
    hear('A says {}', 'B says {}', 'C says {}', 'D says {}')
    machine.unanswered('E', true)
    assert.deepEqual([machine.phase, machine.isUnsure], ['failed', true])
  })

  it('believes the homes if there are no other nodes', () => {
    const { hear } = reading({ list: 'ABC' })
    assert.deepEqual(hear('A says {}', 'B says {}', 'C says {}'), ['reading', 'reading', 'settled'])
  })
})

describe('quorum read: strict', () => {
  it('counts no fallback, whatever it knows', () => {
    const { machine, hear } = reading({ strict: true, down: 'AB' })
    assert.deepEqual(hear('C says {a1} a1=x', 'D says {a1} a1=x', 'E says {a2} a2=y'), [
      'reading',
      'reading',
      'failed'
    ])
    assert.deepEqual(machine.count, { need: 2, got: 1 })
  })

  it('fails for a put as well, which must not write beside what it cannot see', () => {
    const { hear } = reading({ strict: true, down: 'AB', maybeNew: true })
    assert.deepEqual(hear('C says {}', 'D says {}', 'E says {}'), ['reading', 'reading', 'failed'])
  })

  it('asks another home if a record says that a node which it has asked is none', () => {
    const { asks, hear } = reading({ strict: true, narrow: 'CAB' })
    assert.equal(asks, 'CA')
    assert.deepEqual(
      hear('C says {a1} a1=x/2.2.1', 'A says {a1} a1=x/2.2.1', 'B says {a1} a1=x/2.2.1'),
      ['reading, asks B', 'reading', 'settled']
    )
  })

  it('ends with R homes, and merges what a fallback said before', () => {
    const { machine, hear } = reading({ strict: true, down: 'A' })
    assert.deepEqual(hear('D says {a1} a1=x', 'B says {}', 'C says {}'), [
      'reading',
      'reading',
      'settled'
    ])
    assert.equal(show(machine.record), '{a1} a1=x')
  })
})

describe('quorum read: the object has an (N, R) of its own', () => {
  it('asks further homes once a record names a larger N', () => {
    const { machine, hear } = reading()
    assert.deepEqual(
      hear('A says {a1} a1=x/5.3.3', 'B says {}', 'D says {}', 'C says {}', 'E says {}'),
      ['reading, asks DE', 'reading', 'settling', 'settling', 'settled']
    )
    assert.deepEqual(machine.quorum, { n: 5, r: 3, w: 3 })
  })

  it('needs fewer answers if the record names a smaller R', () => {
    const { hear } = reading()
    assert.deepEqual(hear('A says {a1} a1=x/3.1.3'), ['settling'])
  })

  it('does not follow a stale record against a newer one', () => {
    const { machine, hear } = reading({ quorum: '3.2.2' })
    hear('A says {a2} a2=new/3.3.3', 'B says {a1} a1=old/3.2.2')
    assert.deepEqual(machine.quorum, { n: 3, r: 3, w: 3 })
    assert.equal(machine.phase, 'reading', 'R = 3 holds for this object, and two have answered')
  })

  it('does not ask a node again as a home that it has asked as a fallback', () => {
    const { asks, hear } = reading({ list: 'ABCDEF', down: 'C' })
    assert.equal(asks, 'ABD')
    assert.deepEqual(hear('D says {a1} a1=x/5.3.3'), ['reading, asks FE'])
  })

  it('asks a fallback if one of the further homes is down', () => {
    const { asks, hear } = reading({ down: 'A' })
    assert.equal(asks, 'DBC')
    assert.deepEqual(hear('B says {a1} a1=x/4.4.4', 'C says {}', 'D says {}', 'E says {}'), [
      'reading, asks E',
      'reading',
      'reading',
      'settled'
    ])
  })

  it('asks a fallback beyond the larger N if a home is silent', () => {
    const { hear } = reading({ list: 'ABCDEFG' })
    assert.deepEqual(hear('A says {a1} a1=x/5.4.3', 'B is silent'), [
      'reading, asks DE',
      'reading, asks F'
    ])
  })
})

describe('quorum read: its result', () => {
  it('merges the answers', () => {
    const { machine, hear } = reading()
    hear('A says {a1} a1=x', 'B says {b1} b1=y')
    assert.equal(show(machine.record), '{a1 b1} a1=x b1=y')
  })

  it('names the nodes that lack something, but not silent ones', () => {
    const { machine, hear } = reading({ list: 'ABC' })
    hear('A says {a2} a2=x', 'B says {a1} a1=w', 'C is silent')
    assert.deepEqual(machine.stale, ['B'])
  })

  it('names both of two nodes that know different things', () => {
    const { machine, hear } = reading()
    hear('A says {a1} a1=x', 'B says {b1} b1=y', 'C says {a1 b1} a1=x b1=y')
    assert.deepEqual(machine.stale, ['A', 'B'])
  })

  it('names no node if none has anything', () => {
    const { machine, hear } = reading()
    hear(`A says ${EMPTY}`, `B says ${EMPTY}`, `C says ${EMPTY}`)
    assert.deepEqual(machine.stale, [])
  })

  it('names a node that lacks something even if it answered late', () => {
    const { machine, hear } = reading()
    assert.deepEqual(hear('A says {a1} a1=x', 'B says {a1} a1=x', 'C says {}').at(-1), 'settled')
    assert.deepEqual(machine.stale, ['C'])
  })
})

describe('quorum read: narrow', () => {
  it('asks R of the homes, in the order given, and is settled when they agree', () => {
    const { asks, hear } = reading({ narrow: 'CAB' })
    assert.equal(asks, 'CA')
    assert.deepEqual(hear('A says {a1} a1=x', 'C says {a1} a1=x'), ['reading', 'settled'])
  })

  it('skips homes that are down, and asks fallbacks if too few are left', () => {
    assert.equal(reading({ narrow: 'CAB', down: 'C' }).asks, 'AB')
    assert.equal(reading({ narrow: 'CAB', down: 'CA' }).asks, 'BD')
  })

  it('asks a spare home if one is silent or late, and then a fallback', () => {
    const { hear } = reading({ narrow: 'CAB' })
    assert.deepEqual(hear('A is silent', 'B is silent', 'C says {a1} a1=x', 'D says {a1} a1=x'), [
      'reading, asks B',
      'reading, asks D',
      'reading',
      'settled'
    ])
    assert.deepEqual(
      reading({ narrow: 'CAB' }).hear('time passes', 'B says {}', 'A says {a1} a1=x'),
      ['reading, asks B', 'reading', 'settling']
    )
  })

  it('asks no further node after stopAsking', () => {
    const { machine, hear } = reading({ narrow: 'CAB' })
    machine.stopAsking()
    assert.deepEqual(hear('A is silent', 'C is silent'), ['reading', 'failed'])
  })

  it('asks all homes, and repairs them, if the answers differ', () => {
    const { machine, hear } = reading({ narrow: 'CAB' })
    assert.deepEqual(hear('A says {a1} a1=x', 'C says {}', 'B says {}'), [
      'reading',
      'settling, asks B',
      'settled'
    ])
    assert.deepEqual(machine.stale, ['C', 'B'])
  })

  it('asks the other homes and the former ones if no node knows the object', () => {
    const { hear } = reading({ narrow: 'CAB', list: 'ABCDEF' })
    assert.deepEqual(hear('A says {}', 'C says {}', 'B says {}', 'D says {}', 'E says {}'), [
      'reading',
      'reading, asks BDE',
      'reading',
      'reading',
      'settled'
    ])
  })

  it('asks as many nodes as the object’s own R says, once that is known', () => {
    const { hear } = reading({ narrow: 'CAB' })
    assert.deepEqual(
      hear('A says {a1} a1=x/3.3.1', 'C says {a1} a1=x/3.3.1', 'B says {a1} a1=x/3.3.1'),
      ['reading, asks B', 'reading', 'settled']
    )
  })
})

describe('quorum read: homes that refuse copies', () => {
  const [OLD, NEW] = ['{a1} a1=x', '{a2} a2=y']

  it('asks another home instead of one that is full', () => {
    const { hear } = reading({ narrow: 'CAB' })
    assert.deepEqual(hear(`C full, ${OLD}`, `A says ${OLD}`, `B says ${OLD}`), [
      'reading, asks B',
      'reading',
      'settled'
    ])
  })

  it('waits for the whole list if too few homes are left, and then counts the full ones', () => {
    const { machine, hear } = reading({ narrow: 'CAB' })
    assert.deepEqual(
      hear(`C full, ${OLD}`, `A full, ${OLD}`, `B full, ${OLD}`, 'D is silent', `E full, ${NEW}`),
      ['reading, asks B', 'reading, asks DE', 'reading', 'reading', 'settled']
    )
    assert.equal(show(machine.record), NEW)
  })

  it('does the same if another home is silent', () => {
    const { hear } = reading({ narrow: 'CAB', list: 'ABCDEF' })
    assert.deepEqual(hear(`C full, ${OLD}`, 'A is silent'), [
      'reading, asks B',
      'reading, asks DEF'
    ])
  })

  it('finds the copy of a former home in a strict quorum too', () => {
    const { machine, hear } = reading({ narrow: 'CAB', strict: true })
    assert.deepEqual(
      hear(`C full, ${OLD}`, `A full, ${OLD}`, `B full, ${OLD}`, 'D is silent', `E says ${NEW}`),
      ['reading, asks B', 'reading, asks DE', 'reading', 'reading', 'settled']
    )
    assert.equal(show(machine.record), NEW)
  })

  it('still counts only homes in a strict quorum', () => {
    const { hear } = reading({ narrow: 'CAB', strict: true, down: 'AB' })
    assert.equal(hear(`C full, ${OLD}`, `D says ${NEW}`, `E says ${NEW}`).at(-1), 'failed')
  })
})
