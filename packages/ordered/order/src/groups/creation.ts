// Decides which node creates a cluster's groups. That must happen once: two sets of groups cannot
// be merged.
//
// A node whose client needs the groups becomes a candidate. It creates them when a majority of the
// nodes has given it their pledge (vote).
//
//   candidate ──claim──► voter      The voter stores its pledge, unless it has one already.
//   candidate ◄─pledge── voter      It names the candidate that it is pledged to, and the nodes
//                                   that it knows.
//   candidate ─release─► voter      That round is over, and has created nothing.
//
// A pledge does not expire, since its candidate may have won. Only the candidate can release it. A
// node that already knows of groups answers with their id and number (the group set) instead, and
// the candidate adopts those groups.
//
// The node that generated the cluster's id, its maker, is asked first. The voters are the nodes
// that the candidate knows (its electorate), those that a lookup of the first group finds, and
// those that pledges name. Rounds count up from `boot`, which differs with each start of the node.
import type { Millis, Prng } from '@halley/basics'
import type { NodeId } from '@halley/model'
import type { Journal } from '../disk/journal.ts'
import { GROUP_SET_KEY, PLEDGE, PLEDGE_KEY, type Pledge } from '../disk/layout.ts'
import type { GroupMessageBody, GroupMessageOf } from '../group-messages.ts'
import type { NodeParts } from '../shared-parts.ts'
import { ELECTORATE_NODES, type Electorate } from './electorate.ts'

/** What the network knows about how the cluster began. */
export interface CreationFacts {
  /** The maker: the node that generated the cluster's id. Undefined if it is not known. */
  readonly creator?: NodeId | undefined
  /** Whether this node has never been in a cluster with others. */
  readonly isAlone: boolean
}

export interface CreationInit extends NodeParts {
  readonly prng: Prng
  readonly creationFacts: () => CreationFacts
  readonly electorate: () => Electorate
  /** Undefined while the disk refuses writes. */
  readonly journal: () => Journal | undefined
  readonly send: (to: NodeId, message: GroupMessageBody) => void
  readonly create: () => void
}

interface Round {
  readonly number: number
  readonly voters: Set<NodeId>
  /**
   * The voters that have pledged, and whether each may have forgotten an earlier pledge or group
   * set.
   */
  readonly pledges: Map<NodeId, boolean>
  /**
   * A round that has met a rival candidate ends after this time. The time is random, so that one of
   * the rivals outlasts the others and wins.
   */
  readonly patientUntil: Millis
  hasRival: boolean
  /** The lookup of the first group's nodes has ended, so these are among the voters. */
  isListed: boolean
}

/** How long the maker has to create the groups before another node tries. */
const MAKER_MS = 1_000

/** A round ends when no client has needed the groups for this long. */
const IDLE_MS = 2_000

export class Creation {
  readonly #init: CreationInit
  /**
   * Cache of this node's pledge. It is kept for each journal, because a new journal (after a failed
   * write) has to start from the disk.
   */
  readonly #pledges = new WeakMap<Journal, Pledge | undefined>()
  #round: Round | undefined
  #rounds = 0
  /**
   * This node has won a round. The group set may be on the disk from then on, even if its write was
   * reported as failed.
   */
  #hasWon = false
  #neededAt: Millis = Number.NEGATIVE_INFINITY
  #beginsAt: Millis = 0

  constructor(init: CreationInit) {
    this.#init = init
  }

  /** The voters that did not pledge themselves in the latest round. */
  get missing(): readonly NodeId[] {
    return [...(this.#round?.voters ?? [])].filter((node) => !this.#round?.pledges.has(node))
  }

  /**
   * Starts or continues a round, because a client of the node `from` waits for the groups. It is
   * called repeatedly while the client waits. A node campaigns for its own clients, and for the
   * clients of a node that has left and so cannot campaign. The maker campaigns for any client.
   */
  need(from: NodeId): void {
    const { self, placement, now, creationFacts, create } = this.#init
    const { creator, isAlone } = creationFacts()
    if (from !== self && creator !== self && !placement.hasLeft(from)) return
    // A node that is alone and is not the maker must not campaign. It has yet to reach the cluster
    // that it was told to join, and that cluster may have groups.
    if ((isAlone && creator !== self) || placement.hasLeft(self) || this.#hasRecord) return
    if (this.#hasWon) return create()
    if (this.#isIdle) {
      this.#round = undefined
      this.#beginsAt = now() + ((creator ?? self) === self ? 0 : MAKER_MS)
    }
    this.#neededAt = now()
    if (this.#round?.hasRival && now() >= this.#round.patientUntil) this.#standBack()
    if (now() < this.#beginsAt) return
    const round = this.#round ?? this.#begin()
    this.#round = round
    const known = new Set([self, ...this.#init.electorate().nodes])
    this.#canvass(round, [...known])
    placement.list(0, (list) => {
      round.isListed = true
      this.#canvass(
        round,
        list.filter((node) => !known.has(node))
      )
    })
  }

  /** The node has joined another cluster, in which its rounds count for nothing. */
  restart(): void {
    this.#round = undefined
    this.#hasWon = false
  }

  receive(from: NodeId, message: GroupMessageOf<'claim' | 'pledge' | 'release'>): void {
    const journal = this.#init.journal()
    if (journal === undefined || this.#hasRecord) return
    if (message.type === 'pledge') return this.#pledged(from, message)
    const earlier = this.#pledgeIn(journal)
    // A node whose stored pledge is damaged abstains. The pledge's candidate may have won, and
    // nobody can release the pledge.
    if (earlier === 'damaged') return
    const isSame = earlier?.candidate === from && earlier.round === message.round
    if (message.type === 'release') return isSame ? this.#store(journal, undefined) : undefined
    const pledge = earlier ?? { candidate: from, round: message.round }
    if (earlier === undefined) this.#store(journal, pledge)
    const { nodes, mayHaveForgotten } = this.#init.electorate()
    const answer = {
      type: 'pledge',
      ...pledge,
      nodes: nodes.slice(0, ELECTORATE_NODES),
      mayHaveForgotten
    } as const
    // The candidate that holds the pledge gets the answer too, so that it releases the pledge if
    // its round is over.
    journal.after(journal.write([]), () => {
      for (const to of new Set([from, pledge.candidate])) this.#init.send(to, answer)
    })
  }

  #begin(): Round {
    const { boot, now, prng } = this.#init
    // Between 200 ms and a second from now.
    const patientUntil = now() + 200 + prng.below(800)
    const number = boot + this.#rounds++
    return {
      number,
      voters: new Set(),
      pledges: new Map(),
      patientUntil,
      hasRival: false,
      isListed: false
    }
  }

  /** Gives way to a rival: ends the round, and waits a random time before the next. */
  #standBack(): void {
    this.#round = undefined
    this.#beginsAt = this.#init.now() + 200 + this.#init.prng.below(800)
  }

  /** Adds the nodes to the round's voters, and sends a claim to those that have not pledged. */
  #canvass(round: Round, nodes: readonly NodeId[]): void {
    const { send } = this.#init
    if (round !== this.#round) return
    for (const node of nodes) round.voters.add(node)
    for (const node of nodes)
      if (!round.pledges.has(node)) send(node, { type: 'claim', round: round.number })
    this.#decide(round)
  }

  #pledged(
    from: NodeId,
    { candidate, round: number, nodes, mayHaveForgotten }: GroupMessageOf<'pledge'>
  ): void {
    const { self, boot, send, placement } = this.#init
    if (this.#isIdle) this.#round = undefined
    const round = this.#round
    if (candidate !== self) {
      if (round !== undefined) round.hasRival = true
    } else if (number === round?.number) {
      if (!round.voters.has(from)) return
      const unasked = nodes.filter((node) => !round.voters.has(node) && !placement.hasLeft(node))
      this.#canvass(round, unasked.slice(0, Math.max(0, VOTERS - round.voters.size)))
      round.pledges.set(from, mayHaveForgotten)
      this.#decide(round)
    } else {
      // The pledge is for an earlier round of this node. It is released only if the node is sure
      // that it has not won that round.
      const isRemembered =
        !this.#init.electorate().mayHaveForgotten ||
        (number >= boot && number < boot + this.#rounds)
      if (!this.#hasWon && isRemembered) send(from, { type: 'release', round: number })
    }
  }

  /**
   * Creates the groups if the round is won: all voters have pledged, or a majority has. The maker
   * breaks a tie. A voter that may have forgotten an earlier pledge does not count towards that
   * majority. It counts only if all have pledged, since any node that remembers has then answered.
   * Unless N is 1, a node never wins with its own pledge alone.
   */
  #decide({ voters, pledges, isListed }: Round): void {
    const { self, options, creationFacts, create } = this.#init
    const { creator } = creationFacts()
    if (
      this.#hasWon ||
      !isListed ||
      !pledges.has(self) ||
      pledges.size < Math.min(2, options.quorum.n)
    )
      return
    // `sure` are the pledges that count towards a majority. `lead` is positive if they are more
    // than half of the voters, or exactly half and this node is the maker and among them.
    const sure = [...pledges].flatMap(([node, mayHaveForgotten]) => (mayHaveForgotten ? [] : node))
    const lead = 2 * sure.length - voters.size + Number(creator === self && sure.includes(self))
    if (pledges.size < voters.size && lead <= 0) return
    this.#hasWon = true
    create()
  }

  get #isIdle(): boolean {
    return this.#init.now() - this.#neededAt > IDLE_MS
  }

  /** A damaged record of a group set cannot be read, but still shows that there was one. */
  get #hasRecord(): boolean {
    return this.#init.journal()?.disk.read(GROUP_SET_KEY) !== undefined
  }

  #pledgeIn(journal: Journal): Pledge | 'damaged' | undefined {
    if (this.#pledges.has(journal)) return this.#pledges.get(journal)
    const stored = journal.disk.read(PLEDGE_KEY)
    return stored && (PLEDGE.tryDecode(stored) ?? 'damaged')
  }

  #store(journal: Journal, pledge: Pledge | undefined): void {
    this.#pledges.set(journal, pledge)
    journal.write([[PLEDGE_KEY, pledge === undefined ? null : PLEDGE.encode(pledge)]])
  }
}

/**
 * Once a round has this many voters, the candidate adds no more that it knows only from other
 * voters' pledges.
 */
const VOTERS = 256
