// The rules of Raft, one at a time, on a single member (member.ts). The first five parts follow
// figure 3.1 of Ongaro's dissertation; the numbers of sections are the dissertation's too.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ORDER_DEFAULTS } from '../src/options.ts'
import type { MemberId } from '../src/raft/members.ts'
import type { RaftMessage } from '../src/raft/messages.ts'
import { A, append, appended, B, C, D, E, Member, snapshot, vote, voted } from './member.ts'

const { electionMs, heartbeatMs } = ORDER_DEFAULTS

const to = (id: MemberId, message: RaftMessage) => ({ ...message, to: id })
const typesOf = (messages: readonly RaftMessage[]): string[] => messages.map(({ type }) => type)

/**
 * The leader of term 2. All members have its log, which is committed: one entry of term 1, and one
 * of term 2.
 */
function settledLeader(): Member {
  const member = new Member({ log: [1] }).elect()
  member.acknowledge([B, C])
  assert.equal(member.raft.commit, 2)
  return member
}

describe('persistent state is durable before the answer', () => {
  for (const [what, message, answer, durable] of [
    ['a vote', vote(2, [1, 1]), voted(2, true), { term: 2, votedFor: B, log: [1] }],
    [
      'a vote in the current term',
      vote(1, [1, 1]),
      voted(1, true),
      { term: 1, votedFor: B, log: [1] }
    ],
    ['the term of a refusal', vote(2, [0, 0]), voted(2, false), { term: 2, log: [1] }],
    ['the term of a heartbeat', append(2, [1, 1]), appended(2, 1), { term: 2, log: [1] }],
    ['new entries', append(1, [1, 1], [1, 1]), appended(1, 3), { term: 1, log: [1, 1, 1] }],
    ['a replaced entry', append(2, [0, 0], [2]), appended(2, 1), { term: 2, log: [2] }],
    ['a snapshot', snapshot(1, [9, 1]), appended(1, 9), { term: 1, log: [] }]
  ] as const)
    it(what, () => {
      const member = new Member({ log: [1] })
      member.raft.receive(B, message)
      member.raft.receive(B, message)
      assert.deepEqual(member.take(), [], 'neither the message nor its duplicate is answered yet')
      assert.deepEqual(member.sync(), [to(B, answer), to(B, answer)])
      assert.deepEqual(member.durable, { votedFor: undefined, ...durable })
    })

  it('a candidate’s own vote, before it asks for others', () => {
    const member = new Member({ log: [1] })
    member.campaign()
    assert.deepEqual(member.take(), [])
    assert.deepEqual(member.sync(), [to(B, vote(2, [1, 1])), to(C, vote(2, [1, 1]))])
    assert.deepEqual(member.durable, { term: 2, votedFor: A, log: [1] })
  })

  it('the vote of a group’s only member, before it leads', () => {
    const member = new Member({ voters: [A] })
    member.timeOut()
    assert.equal(member.raft.leader, undefined)
    member.sync()
    assert.equal(member.leader.term, 1)
  })

  it('the leader’s own copy, before it counts (10.2.1)', () => {
    const member = new Member().elect()
    member.take()
    member.raft.receive(B, appended(1, 1))
    assert.equal(member.raft.commit, 0)
    member.sync()
    assert.equal(member.raft.commit, 1)
  })
})

describe('RequestVote', () => {
  // The voter is in term 3, and its log ends with entry 3 of term 2.
  for (const [what, request, answer] of [
    ['is refused in an earlier term', vote(2, [9, 2]), voted(3, false)],
    ['is granted in the current term', vote(3, [3, 2]), voted(3, true)],
    ['is granted to an equal log', vote(4, [3, 2]), voted(4, true)],
    ['is granted to a longer log', vote(4, [4, 2]), voted(4, true)],
    ['is granted to a shorter log that ends in a later term', vote(4, [1, 3]), voted(4, true)],
    ['is refused to a shorter log', vote(4, [2, 2]), voted(4, false)],
    ['is refused to a longer log that ends in an earlier term', vote(4, [9, 1]), voted(4, false)],
    ['is refused to an empty log', vote(4, [0, 0]), voted(4, false)]
  ] as const)
    it(what, () => {
      assert.deepEqual(new Member({ term: 3, log: [1, 2, 2] }).deliver(B, request), [to(B, answer)])
    })

  for (const [when, between] of [
    ['at once', () => {}],
    ['after a crash', (member: Member) => member.crash()],
    ['after a pre-vote', (member: Member) => member.deliver(C, vote(2, [0, 0], 'pre'))],
    ['after a timeout', (member: Member) => member.timeOut()]
  ] as const)
    for (const ballot of ['real', 'transfer'] as const)
      it(`is refused to a second candidate of the term ${when} (${ballot})`, () => {
        const member = new Member()
        assert.deepEqual(member.deliver(B, vote(1, [0, 0])), [to(B, voted(1, true))])
        between(member)
        member.sync()
        assert.deepEqual(member.deliver(C, vote(1, [0, 0], ballot)), [
          to(C, voted(1, false, ballot))
        ])
        assert.deepEqual(member.deliver(B, vote(1, [0, 0])), [to(B, voted(1, true))])
        assert.deepEqual(member.deliver(C, vote(2, [0, 0])), [to(C, voted(2, true))])
      })

  it('is refused to a second candidate while the first vote is being written', () => {
    const member = new Member()
    member.raft.receive(B, vote(1, [0, 0]))
    assert.deepEqual(member.deliver(C, vote(1, [0, 0])), [
      to(B, voted(1, true)),
      to(C, voted(1, false))
    ])
  })

  it('is refused by a candidate of the same term', () => {
    const member = new Member()
    member.campaign()
    member.sync()
    assert.deepEqual(member.deliver(C, vote(1, [0, 0])), [to(C, voted(1, false))])
  })
})

describe('AppendEntries', () => {
  const mismatch = (previous: number, hint: number, round = 1) =>
    ({ type: 'mismatch', term: 3, previous, hint, round }) as const

  // The follower is in term 3, with entries of the terms 1, 2, 2.
  for (const [what, request, answer, log, commit] of [
    ['is refused in an earlier term', append(2, [3, 2], [2], 4), mismatch(0, 0, 0), [1, 2, 2], 0],
    ['is refused after a gap', append(3, [4, 3], [3], 5), mismatch(4, 3), [1, 2, 2], 0],
    [
      'is refused after an entry of another term',
      append(3, [3, 3], [3], 4),
      mismatch(3, 0),
      [1, 2, 2],
      0
    ],
    ['appends new entries', append(3, [3, 2], [3, 3]), appended(3, 5), [1, 2, 2, 3, 3], 0],
    [
      'skips entries that the log has',
      append(3, [1, 1], [2, 2, 3]),
      appended(3, 4),
      [1, 2, 2, 3],
      0
    ],
    [
      'removes a conflicting entry and all after it',
      append(3, [1, 1], [3]),
      appended(3, 2),
      [1, 3],
      0
    ],
    ['removes nothing without a conflict', append(3, [0, 0], [1]), appended(3, 1), [1, 2, 2], 0],
    [
      'commits up to the leader’s commit index',
      append(3, [3, 2], [], 2),
      appended(3, 3),
      [1, 2, 2],
      2
    ],
    [
      'commits no further than its entries',
      append(3, [3, 2], [3], 9),
      appended(3, 4),
      [1, 2, 2, 3],
      4
    ],
    [
      'commits no entry that it has not matched',
      append(3, [1, 1], [], 3),
      appended(3, 1),
      [1, 2, 2],
      1
    ]
  ] as const)
    it(what, () => {
      const member = new Member({ term: 3, log: [1, 2, 2] })
      assert.deepEqual(member.deliver(B, request), [to(B, answer)])
      assert.deepEqual([member.durable.log, member.raft.commit], [log, commit])
    })

  it('does not lower the commit index', () => {
    const member = new Member({ log: [1, 1, 1] })
    member.deliver(B, append(1, [3, 1], [], 3))
    member.deliver(C, append(2, [3, 1], [], 1))
    member.deliver(C, append(2, [1, 1], [], 3))
    assert.equal(member.raft.commit, 3)
  })
})

describe('all members', () => {
  it('apply the committed entries in order, and no others', () => {
    const member = new Member()
    const entries = [1, 2, 3].map((value) => ({
      term: 1,
      changes: [['k', Uint8Array.of(value)] as const]
    }))
    member.deliver(B, { ...append(1, [0, 0], [], 2), entries })
    member.raft.beat(false)
    member.sync()
    assert.deepEqual([member.raft.log.checkpoint.index, member.raft.log.read('k')?.[0]], [2, 2])
  })

  for (const [role, enter] of [
    ['follower', () => {}],
    ['candidate', (member: Member) => member.campaign()],
    ['leader', (member: Member) => member.elect()]
  ] as const)
    for (const message of [
      append(7, [0, 0]),
      appended(7, 0),
      voted(7, false),
      voted(7, false, 'pre'),
      vote(7, [0, 0], 'transfer'),
      snapshot(7, [9, 7])
    ])
      it(`follow on a later term: a ${role}, on ${message.type} ${'ballot' in message ? message.ballot : ''}`, () => {
        const member = new Member({ log: [1] })
        enter(member)
        member.deliver(C, message)
        member.deliver(B, voted(7, true))
        assert.deepEqual([member.durable.term, member.durable.votedFor], [7, undefined])
        assert.equal(member.raft.leader, undefined)
      })
})

describe('followers and candidates', () => {
  for (const [what, message, isPostponed] of [
    ['the leader’s heartbeat postpones', append(2, [2, 2]), true],
    ['a granted vote postpones', vote(3, [2, 2]), true],
    ['a refused vote does not postpone', vote(3, [1, 1]), false],
    ['a granted pre-vote does not postpone', vote(3, [2, 2], 'pre'), false],
    ['a deposed leader does not postpone', append(1, [1, 1]), false]
  ] as const)
    it(`${what} the election`, () => {
      const member = new Member({ log: [1, 2] })
      const { deadline } = member.raft
      member.now = deadline - 1
      member.deliver(B, message)
      member.now = deadline
      member.raft.tick()
      assert.deepEqual(typesOf(member.sync()), isPostponed ? [] : ['vote', 'vote'])
    })

  // The candidate is one of five, in term 2.
  for (const [what, votes, wins] of [
    [
      'wins with a majority',
      [
        [B, voted(2, true)],
        [C, voted(2, true)]
      ],
      true
    ],
    [
      'does not win with a minority',
      [
        [B, voted(2, true)],
        [C, voted(2, false)]
      ],
      false
    ],
    [
      'counts a voter once',
      [
        [B, voted(2, true)],
        [B, voted(2, true)]
      ],
      false
    ],
    [
      'counts no vote of an earlier term',
      [
        [B, voted(2, true)],
        [C, voted(1, true)]
      ],
      false
    ],
    [
      'counts no pre-vote',
      [
        [B, voted(2, true)],
        [C, voted(2, true, 'pre')]
      ],
      false
    ],
    [
      'counts no stranger',
      [
        [B, voted(2, true)],
        [`${E}x`, voted(2, true)]
      ],
      false
    ],
    [
      'follows the leader of its term',
      [
        [D, append(2, [0, 0])],
        [B, voted(2, true)],
        [C, voted(2, true)]
      ],
      false
    ]
  ] as const)
    it(`a candidate ${what}`, () => {
      const member = new Member({ term: 1, voters: [A, B, C, D, E] })
      member.campaign([B, C])
      member.sync()
      for (const [from, message] of votes) member.deliver(from, message)
      assert.deepEqual([member.raft.term, member.raft.leader !== undefined], [2, wins])
    })

  it('a candidate that times out begins another election', () => {
    const member = new Member()
    member.campaign()
    member.sync()
    member.campaign()
    assert.deepEqual(member.sync(), [to(B, vote(2, [0, 0])), to(C, vote(2, [0, 0]))])
  })

  it('a member without a vote begins no election', () => {
    const member = new Member({ voters: [B, C, D] })
    member.timeOut()
    assert.deepEqual(member.sync(), [])
  })
})

describe('a leader', () => {
  it('announces itself at once, and again with each heartbeat', () => {
    const member = new Member({ log: [1] }).elect()
    assert.deepEqual(member.sync(), [to(B, append(2, [1, 1])), to(C, append(2, [1, 1]))])
    member.acknowledge([B, C])
    member.raft.beat(false)
    const heartbeat = { ...append(2, [2, 2], [], 2), shared: 2, round: 2, pace: 'idle' } as const
    assert.deepEqual(member.sync(), [to(B, heartbeat), to(C, heartbeat)])
  })

  it('sends a new entry to all, and answers when a majority has it', () => {
    const member = settledLeader()
    let answers = 0
    member.now += heartbeatMs
    member.leader.append([])
    member.leader.afterCommit(() => answers++)
    const request = { ...append(2, [2, 2], [2], 2), shared: 2 }
    assert.deepEqual([member.sync(), answers], [[to(B, request), to(C, request)], 0])
    member.acknowledge([C])
    assert.equal(answers, 1)
  })

  it('sends entries in quick succession to a majority, and to the spare when that is silent or some time has passed', () => {
    const member = settledLeader()
    const receivers = (): string[] => member.sync().map((message) => message.to)
    const appendOne = (): string[] => {
      member.leader.append([])
      return receivers()
    }
    for (let count = 0; count < 3; count++) {
      assert.deepEqual(appendOne(), [B])
      member.acknowledge([B])
      assert.equal(member.raft.commit, member.raft.log.last.index)
    }
    assert.deepEqual(appendOne(), [B])
    assert.ok(member.raft.deadline - member.now <= 12)
    member.timeOut()
    assert.deepEqual([receivers(), member.raft.deadline], [[C], Number.POSITIVE_INFINITY])
    member.acknowledge([C])
    assert.equal(member.raft.commit, member.raft.log.last.index)
    assert.deepEqual(appendOne(), [C])
    member.now += 10
    assert.deepEqual(appendOne(), [B, C])
  })

  it('goes back after a mismatch, and sends what follows the match', () => {
    const member = new Member({ log: [1, 1, 2] }).elect()
    member.sync()
    const mismatch = { type: 'mismatch', term: 3, previous: 3, hint: 1, round: 1 } as const
    assert.deepEqual(member.deliver(B, mismatch), [to(B, append(3, [1, 1]))])
    assert.deepEqual(member.acknowledge([B], 1), [to(B, append(3, [1, 1], [1, 2, 3]))])
  })

  // One of five. Entries 1 and 2 are of term 1; entries 3 to 5 are its own.
  for (const [what, matches, commit] of [
    ['commits nothing that only a minority has', [5], 0],
    ['commits what a majority has', [5, 4, 3], 4],
    ['commits no entry of an earlier term by counting its copies (3.6.2)', [2, 2, 2, 2], 0],
    ['commits such entries with the first of its own', [3, 3], 3]
  ] as const)
    it(what, () => {
      const member = new Member({ log: [1, 1], voters: [A, B, C, D, E] }).elect([B, C])
      member.leader.append([])
      member.leader.append([])
      for (const [at, match] of matches.entries())
        member.acknowledge([B, C, D, E].slice(at, at + 1), match)
      assert.equal(member.raft.commit, commit)
    })

  it('counts no acknowledgement of an earlier term', () => {
    const member = new Member({ log: [1] }).elect()
    member.deliver(B, appended(1, 2))
    assert.equal(member.raft.commit, 0)
  })

  it('steps down when it no longer hears a majority (6.2)', () => {
    const member = settledLeader()
    for (const heard of [[B], []]) {
      assert.notEqual(member.raft.leader, undefined)
      member.now += electionMs + heartbeatMs + 1
      member.acknowledge(heard)
      member.raft.beat(false)
    }
    assert.equal(member.raft.leader, undefined)
  })
})

describe('pre-vote (9.6)', () => {
  it('changes no term until a majority has agreed', () => {
    const member = new Member({ log: [1] })
    for (let count = 0; count < 3; count++) {
      member.timeOut()
      assert.deepEqual(member.sync(), [
        to(B, vote(2, [1, 1], 'pre')),
        to(C, vote(2, [1, 1], 'pre'))
      ])
      member.deliver(B, voted(1, false, 'pre'))
    }
    assert.deepEqual(member.durable, { term: 1, votedFor: undefined, log: [1] })
  })

  for (const [what, request, answer] of [
    ['is granted to an equal log', vote(3, [2, 2], 'pre'), voted(3, true, 'pre')],
    ['is refused to a shorter log', vote(3, [1, 2], 'pre'), voted(2, false, 'pre')],
    ['is refused for the current term', vote(2, [2, 2], 'pre'), voted(2, false, 'pre')]
  ] as const)
    it(`${what}, and binds nobody`, () => {
      const member = new Member({ log: [2, 2] })
      assert.deepEqual(member.deliver(B, request), [to(B, answer)])
      assert.deepEqual(member.durable, { term: 2, votedFor: undefined, log: [2, 2] })
    })

  for (const [ballot, silentMs, isAnswered] of [
    ['pre', electionMs - 1, false],
    ['real', electionMs - 1, false],
    ['transfer', 0, true],
    ['pre', electionMs, true],
    ['real', electionMs, true]
  ] as const)
    it(`a ${ballot} ballot ${silentMs} ms after a heartbeat is ${isAnswered ? 'granted' : 'ignored'} (4.2.3)`, () => {
      const member = new Member({ log: [1] })
      member.deliver(B, append(1, [1, 1]))
      member.now += silentMs
      const answers = isAnswered ? [to(C, voted(2, true, ballot))] : []
      assert.deepEqual(member.deliver(C, vote(2, [1, 1], ballot)), answers)
      assert.equal(member.raft.term, isAnswered && ballot !== 'pre' ? 2 : 1)
    })
})

describe('joint consensus (4.3), from A, B, C to A, D, E', () => {
  const joint = { voters: [A, D, E], outgoing: [A, B, C] }
  const withJointEntry = (): Member => {
    const member = new Member()
    member.deliver(B, { ...append(1, [0, 0]), entries: [{ term: 1, changes: [], members: joint }] })
    return member
  }

  for (const [who, ids, isEnough] of [
    ['the old members', [B, C], false],
    ['the new members', [D, E], false],
    ['a majority of both', [B, D], true]
  ] as const) {
    it(`${who} can${isEnough ? '' : 'not'} commit`, () => {
      const member = settledLeader()
      for (const id of [D, E]) member.leader.add(id)
      member.leader.reconfigure(joint.voters)
      member.acknowledge(ids, 3)
      assert.equal(member.raft.commit, isEnough ? 3 : 2)
      assert.deepEqual(member.leader.members, isEnough ? { voters: joint.voters } : joint)
    })

    it(`${who} can${isEnough ? '' : 'not'} elect`, () => {
      const member = withJointEntry()
      member.campaign([B, D])
      member.sync()
      for (const id of ids) member.deliver(id, voted(2, true))
      assert.equal(member.raft.leader !== undefined, isEnough)
    })
  }

  it('the old members count again if the change is overwritten', () => {
    const member = withJointEntry()
    member.deliver(C, append(2, [0, 0], [2]))
    assert.deepEqual(member.raft.log.configuration.members, { voters: [A, B, C] })
  })

  it('a leader that removes itself does not count itself, and hands over when that is committed (4.2.2)', () => {
    const member = settledLeader()
    member.leader.reconfigure([B, C])
    member.acknowledge([B, C], 3)
    member.acknowledge([B], 4)
    assert.equal(member.leader.commit, 3)
    assert.deepEqual(member.acknowledge([C], 4), [to(B, { type: 'campaign', term: 2 })])
    assert.equal(member.raft.leader, undefined)
  })
})

describe('leadership transfer (3.10)', () => {
  it('waits until the successor has the whole log', () => {
    const member = settledLeader()
    member.leader.append([])
    member.leader.handOver(B)
    assert.ok(!typesOf([...member.sync(), ...member.acknowledge([C])]).includes('campaign'))
    assert.deepEqual(member.acknowledge([B]), [to(B, { type: 'campaign', term: 2 })])
  })

  it('is given up after an election timeout', () => {
    const member = settledLeader()
    member.leader.handOver(B)
    member.now += electionMs
    member.raft.beat(false)
    assert.equal(member.leader.isHandingOver, false)
  })

  for (const [who, from, term, isObeyed] of [
    ['the leader', B, 2, true],
    ['another member', C, 2, false],
    ['the leader of an earlier term', B, 1, false]
  ] as const)
    it(`${who} can${isObeyed ? '' : 'not'} start an election without a pre-vote`, () => {
      const member = new Member()
      member.deliver(B, append(2, [0, 0]))
      const requests = (isObeyed ? [B, C] : []).map((id) => to(id, vote(3, [0, 0], 'transfer')))
      assert.deepEqual(member.deliver(from, { type: 'campaign', term }), requests)
    })
})

describe('a read (6.4)', () => {
  for (const [what, answer, isReleased] of [
    ['is answered when a majority has confirmed the leader', appended(2, 2, 2), true],
    ['is not confirmed by the answer to an earlier heartbeat', appended(2, 2, 1), false],
    ['is never answered if there is a later term', appended(3, 2, 2), false]
  ] as const)
    it(what, () => {
      const member = settledLeader()
      let answers = 0
      member.leader.afterConfirmation(() => answers++)
      assert.deepEqual([typesOf(member.sync()), answers], [['append', 'append'], 0])
      member.deliver(B, answer)
      assert.equal(answers, Number(isReleased))
    })

  it('waits until the new leader has committed an entry of its term', () => {
    const member = new Member({ log: [1] }).elect()
    let answers = 0
    member.leader.afterConfirmation(() => answers++)
    member.sync()
    member.deliver(B, appended(2, 1, 2))
    assert.equal(answers, 0)
    member.deliver(B, appended(2, 2, 2))
    assert.equal(answers, 1)
  })
})

describe('a snapshot (5.1)', () => {
  for (const [what, last, terms, commit] of [
    ['replaces a log that lacks its last entry', [5, 2], [], 5],
    ['replaces a log that conflicts with it', [2, 2], [], 2],
    ['leaves a log that has its last entry', [2, 1], [1, 1, 1], 0]
  ] as const)
    it(what, () => {
      const member = new Member({ log: [1, 1, 1] })
      assert.deepEqual(member.deliver(B, snapshot(2, last)), [to(B, appended(2, last[0]))])
      member.crash()
      assert.deepEqual([member.terms, member.raft.commit], [terms, commit])
    })
})

describe('a message that no correct member sends is dropped and counted', () => {
  const follower = (): Member => {
    const member = new Member({ log: [1, 2] })
    member.deliver(B, append(2, [2, 2], [], 2))
    return member
  }

  for (const [what, make, from, message] of [
    ['an entry of a later term than its leader’s', follower, B, append(2, [2, 2], [3])],
    ['entries whose terms fall', follower, B, append(3, [2, 2], [3, 2])],
    ['an entry in place of a committed one', follower, C, append(3, [1, 1], [3])],
    ['an entry after another than the committed one', follower, C, append(3, [2, 3], [3])],
    [
      'a snapshot that ends with another than the committed entry',
      follower,
      C,
      snapshot(3, [2, 3])
    ],
    ['a snapshot of a later term than its leader’s', follower, B, snapshot(2, [9, 3])],
    ['a candidate’s log of a later term than its own', follower, C, vote(3, [9, 4], 'transfer')],
    ['a message in the member’s own name', follower, A, append(3, [2, 2], [3])],
    ['a second leader of the term, at a follower', follower, C, append(2, [2, 2], [2])],
    ['a second leader of the term, at the leader', settledLeader, C, append(2, [2, 2], [2])],
    ['an acknowledgement beyond the log', settledLeader, B, appended(2, 3)],
    ['an answer to a round that has not begun', settledLeader, B, appended(2, 2, 9)]
  ] as const)
    it(what, () => {
      const member = make()
      const before = member.durable
      assert.deepEqual(member.deliver(from, message), [])
      assert.deepEqual([member.malformed, member.durable, member.raft.commit], [1, before, 2])
    })

  it('but not the entries of a deposed leader, which is told the term', () => {
    const member = follower()
    assert.deepEqual(typesOf(member.deliver(C, append(1, [1, 1], [1]))), ['mismatch'])
    assert.equal(member.malformed, 0)
  })
})

describe('a failed assertion', () => {
  it('is reported, and its step is not taken', () => {
    const reports: string[] = []
    const member = new Member({}, (message) => reports.push(message)).elect()
    member.leader.reconfigure([A, B])
    assert.match(reports.join(), /in term 1, was about to change the members before/)
    assert.deepEqual(member.leader.members, { voters: [A, B, C] })
  })
})
