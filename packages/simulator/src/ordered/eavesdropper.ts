// Reads the Raft messages ("notes") that nodes send each other, and checks Raft's own guarantees (dissertation, figure 3.2) from these
// alone. A broken one shows here long before a client could see it. It also tells aims.ts what the leaders are doing.
import type { Millis, NodeId } from '@halley/model'
import { decodePacket, type Note, nodeOf } from '@halley/order'
import type { Violation } from '../check/story.ts'
import type { Aim } from '../plan/plan.ts'
import type { OrderedWay } from './ways.ts'

/** A leader has just sent something. */
export interface Moment {
  readonly is: Aim['on']
  readonly leader: NodeId
  readonly voters: readonly NodeId[]
  /** The voters that the last change of members has added. */
  readonly newcomers: readonly NodeId[]
}

type RaftNote = Note & { readonly type: 'raft' }
type Append = RaftNote['message'] & { readonly type: 'append' }

/** What the leader of one term has shown. */
interface Reign {
  readonly seat: string
  /** The term of each entry that it has not declared committed. */
  readonly open: Map<number, number>
  lastIndex: number
  /** The commit index that it began with. */
  firstCommit?: number
}

/** One era of one group. */
interface Story {
  readonly reigns: Map<number, Reign>
  /** For each index: the term of the entry, and the term in which it was first declared committed. */
  readonly committed: Map<number, { readonly term: number; readonly inTerm: number }>
  /** The candidate of each voter in each term. */
  readonly votes: Map<string, string>
  voters: readonly NodeId[]
  newcomers: readonly NodeId[]
}

export class Eavesdropper {
  readonly violations: Violation[] = []
  readonly ways = new Set<OrderedWay>()
  readonly #stories = new Map<string, Story>()
  readonly #notice: (moment: Moment) => void
  #at: Millis = 0

  constructor(notice: (moment: Moment) => void) {
    this.#notice = notice
  }

  hear(from: NodeId, body: Uint8Array, at: Millis): void {
    this.#at = at
    const packet = decodePacket(body)
    if (packet === undefined) return this.#violated('unbroken', `${from} sent notes that cannot be decoded`)
    for (const note of packet.notes) {
      if (note.type === 'ask' && note.origin !== from) this.ways.add('relay')
      if (note.type === 'raft')
        this.#raft(this.#story(`${packet.founding?.id} ${note.group} ${note.era}`), note)
    }
  }

  #raft(story: Story, { from, to, group, message }: RaftNote): void {
    const { term } = message
    if (message.type === 'campaign') this.ways.add('handover')
    if (message.type === 'rouse') this.ways.add('rouse')
    if (message.type === 'append' && message.pace === 'resting') this.ways.add('rest')
    if (message.type === 'voted' && message.isGranted && message.ballot !== 'pre') {
      if ((story.votes.get(`${from} ${term}`) ?? to) !== to)
        this.#violated('one vote', `${nodeOf(from)} voted twice in term ${term} of group ${group}`)
      story.votes.set(`${from} ${term}`, to)
    }
    if (message.type !== 'append' && message.type !== 'snapshot') return
    const known = story.reigns.get(term)
    const reign = known ?? { seat: from, open: new Map(), lastIndex: 0 }
    story.reigns.set(term, reign)
    if (reign.seat !== from)
      this.#violated(
        'one leader',
        `${nodeOf(reign.seat)} and ${nodeOf(from)} led term ${term} of group ${group}`
      )
    if (message.type === 'snapshot') this.ways.add('snapshot')
    const is = message.type === 'snapshot' ? 'snapshot' : this.#append(story, reign, message)
    const { voters, newcomers } = story
    this.#notice({ is: known === undefined ? 'election' : is, leader: nodeOf(from), voters, newcomers })
  }

  #append(story: Story, reign: Reign, { term, previous, entries, commit }: Append): Moment['is'] {
    let is: Moment['is'] = 'heartbeat'
    reign.firstCommit ??= commit
    // Section 3.6.2. A later leader could overwrite such an entry, but only after a sequence of faults that is rarely drawn.
    if (commit > reign.firstCommit && commit === previous.index && previous.term > 0 && previous.term < term)
      this.#violated(
        'own term',
        `the leader of term ${term} committed entry ${commit} of term ${previous.term} by itself`
      )
    // Term 0 stands for an entry that the leader has dropped.
    if (previous.term > 0) this.#shown(story, reign, term, previous.index, previous.term)
    for (const [at, { members, term: entryTerm }] of entries.entries()) {
      const index = previous.index + 1 + at
      this.#shown(story, reign, term, index, entryTerm)
      if (index <= reign.lastIndex || entryTerm !== term) continue
      reign.lastIndex = index
      if (is !== 'change') is = members === undefined ? 'entry' : 'change'
      if (members === undefined) continue
      if (members.outgoing !== undefined) this.ways.add('joint change')
      const voters = members.voters.map(nodeOf)
      const newcomers = voters.filter((node) => !story.voters.includes(node))
      Object.assign(story, { voters }, newcomers.length > 0 ? { newcomers } : {})
    }
    for (const [index, entryTerm] of reign.open) {
      if (index > commit) continue
      reign.open.delete(index)
      this.#commit(story, index, entryTerm, term)
    }
    return is
  }

  /** A leader has all entries that were committed in earlier terms. */
  #shown({ committed }: Story, reign: Reign, inTerm: number, index: number, term: number): void {
    const known = committed.get(index)
    if (known === undefined || known.inTerm > inTerm) reign.open.set(index, term)
    else if (known.term !== term)
      this.#violated(
        'committed',
        `entry ${index} of term ${known.term} was committed in term ${known.inTerm}, but the leader of term ${inTerm} has one of term ${term}`
      )
  }

  #commit({ committed }: Story, index: number, term: number, inTerm: number): void {
    const known = committed.get(index)
    if (known === undefined) committed.set(index, { term, inTerm })
    else if (known.term !== term)
      this.#violated(
        'committed',
        `entries of terms ${known.term} and ${term} were both committed at ${index}`
      )
  }

  #story(name: string): Story {
    const story = this.#stories.get(name) ?? {
      reigns: new Map(),
      committed: new Map(),
      votes: new Map(),
      voters: [],
      newcomers: []
    }
    this.#stories.set(name, story)
    return story
  }

  #violated(check: string, message: string): void {
    if (this.violations.every((other) => other.check !== check))
      this.violations.push({ check, message, at: this.#at })
  }
}
