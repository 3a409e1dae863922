// Lets all homes (replicas) of some keys end their copies together. There are two such steps
// (endings.ts): an expired value shrinks to a tombstone, or an old tombstone is purged. The homes'
// hash trees then differ for no longer than after a write, so neither anti-entropy nor the count of
// copies notices. Whichever home finds a step due first proposes it, for many keys at once:
//
//   1. It asks the other homes. A home agrees if it has no copy, or has the same one and finds the
//      step due too. For a purge, all homes must be up. For shrinking, a stand-in takes the place
//      of one that is down.
//   2. It checks that the same nodes are still the homes.
//   3. It tells them which keys all have agreed to, and each takes the step.
//
// A copy that differs is left to anti-entropy and the next sweep. A home that misses the last
// message proposes the step itself later.
import {
  type Bits64,
  compareBits64,
  digestOf,
  isEmptyRecord,
  type Key,
  type Message,
  mayExport,
  type NodeId,
  ownQuorum,
  packBits64,
  type Ranges,
  unpackBits64
} from '@halley/model'
import type { BackgroundParts } from '../parts.ts'
import type { PreferenceList } from '../preference-lists.ts'
import type { Copy } from '../replica/copy.ts'
import type { Roles } from '../replica/roles.ts'
import { collectAll } from './collect-all.ts'
import type { Ending, Endings, Step } from './endings.ts'

export interface AgreementInit extends BackgroundParts {
  readonly roles: Roles
  readonly endings: Endings
  readonly ranges: () => Ranges | undefined
  /** Whether the other homes are being asked about the copy, after a long absence of this node. */
  readonly isDoubted: (key: Key) => boolean
}

/** One step, for keys with `n` homes. */
export interface Motion {
  readonly step: Step
  readonly n: number
  /** The homes that have failed to answer, and are not asked again. Further ones are added. */
  readonly silent: Set<NodeId>
}

interface Proposal extends Ending {
  /** The other homes. */
  readonly homes: readonly NodeId[]
}

export class Agreement {
  readonly #init: AgreementInit

  constructor(init: AgreementInit) {
    this.#init = init
  }

  // ── proposing ──

  /**
   * Takes the step for those of the keys for which it is due, and all homes agree.
   * @param done gets the keys for which this node has taken it
   */
  propose(motion: Motion, keys: readonly Key[], done: (ended: Key[]) => void): void {
    collectAll<Key, Proposal>(
      keys,
      (key, prepared) => this.#prepare(motion, key, prepared),
      (proposals) =>
        this.#askHomes(motion, proposals, (agreed) =>
          this.#withSameHomes(motion, agreed, (confirmed) =>
            this.#carryOut(motion, confirmed, done)
          )
        )
    )
  }

  #prepare(motion: Motion, key: Key, done: (proposal?: Proposal) => void): void {
    const { self, preferences, replica, endings, isDown, now } = this.#init
    const { step, n, silent } = motion
    preferences.find(key, now(), (list) => {
      const all = this.#homesOn(list, motion)
      const homes = all.filter((home) => home !== self)
      if (!all.includes(self) || homes.some((home) => isDown(home) || silent.has(home)))
        return done()
      const onCopy = ({ record }: Copy): void => {
        const isListed = !isEmptyRecord(record) && (ownQuorum(record)?.n ?? this.#init.n) === n
        const ending = isListed ? endings.due(step, key, record) : undefined
        done(ending && { ...ending, homes })
      }
      replica.read(key, { onCopy, refused: () => done() }, true)
    })
  }

  #homesOn(list: PreferenceList, { step, n }: Motion): readonly NodeId[] {
    return (step === 'purge' ? list : list.filter((node) => !this.#init.isDown(node))).slice(0, n)
  }

  #askHomes(motion: Motion, proposals: Proposal[], done: (agreed: Proposal[]) => void): void {
    const refused = new Set<Proposal>()
    const ask = ([home, asked]: [NodeId, Proposal[]], answered: () => void): void => {
      this.#send(home, motion, asked, false, (agrees) => {
        if (agrees === undefined) motion.silent.add(home)
        for (const [at, proposal] of asked.entries())
          if (agrees?.[at] !== true) refused.add(proposal)
        answered()
      })
    }
    const questions = byNode(proposals, ({ homes }) => homes)
    collectAll(questions, ask, () => done(proposals.filter((proposal) => !refused.has(proposal))))
  }

  // Keeps the proposals whose homes are still the same, because a node that has become a home
  // meanwhile has not agreed. Keeps none if the lookups took long: this process may have been
  // paused, so the lists may be out of date.
  #withSameHomes(motion: Motion, agreed: Proposal[], done: (confirmed: Proposal[]) => void): void {
    const { self, preferences, options, now } = this.#init
    const askedAt = now()
    collectAll<Proposal, Proposal>(
      agreed,
      (proposal, checked) =>
        preferences.find(proposal.key, askedAt, (list) => {
          const isSame = this.#homesOn(list, motion).every(
            (home) => home === self || proposal.homes.includes(home)
          )
          checked(isSame ? proposal : undefined)
        }),
      (confirmed) => done(now() - askedAt > options.preferenceAgeMs ? [] : confirmed)
    )
  }

  #carryOut(motion: Motion, agreed: Proposal[], done: (ended: Key[]) => void): void {
    const { endings, ranges } = this.#init
    // The outsider (repair/home-ranges.ts) has no vote, but compares its copies with the homes.
    const holders = ({ key, homes }: Proposal): NodeId[] =>
      [homes, ranges()?.outsiderOf?.(motion.n, key) ?? []].flat()
    for (const [node, told] of byNode(agreed, holders))
      this.#send(node, motion, told, true, () => {})
    collectAll<Proposal, Key>(
      agreed,
      (proposal, taken) =>
        endings.take(proposal, (isTaken) => taken(isTaken ? proposal.key : undefined)),
      done
    )
  }

  #send(
    to: NodeId,
    { n, step }: Motion,
    proposals: readonly Proposal[],
    isAgreed: boolean,
    done: (agrees: readonly boolean[] | undefined) => void
  ): void {
    const { rpcs, rpcDeadline } = this.#init
    const keys = proposals.map(({ key }) => key)
    const digests = packBits64(proposals.map(({ key, record }) => digestOf(key, record)))
    rpcs.query(to, rpcDeadline(), { type: 'end', n, step, keys, digests, isAgreed }, (answer) =>
      done(answer?.type === 'ended' ? answer.agrees : undefined)
    )
  }

  // ── answering ──

  /** Answers another home's `end`. `done` gets whether this node agrees, for each key. */
  answer(
    from: NodeId,
    message: Message & { type: 'end' },
    done: (agrees: boolean[]) => void
  ): void {
    const { options, replica, roles, endings, isDoubted } = this.#init
    const { n, step, keys, isAgreed } = message
    const digests = unpackBits64(message.digests)
    const decide = (key: Key, decided: (agrees: boolean) => void, at: number): void => {
      const range = roles.rangeOf(n, key)
      const isFromHome =
        range !== undefined && (mayExport(options, from) || range.homes.includes(from))
      if (!isFromHome || isDoubted(key)) return decided(false)
      const onCopy = ({ record }: Copy): void => {
        if (isEmptyRecord(record)) return decided(true)
        const isSame = compareBits64(digestOf(key, record), digests[at] as Bits64) === 0
        const ending = isSame ? endings.due(step, key, record, true) : undefined
        if (ending !== undefined && isAgreed) endings.take(ending, decided)
        else decided(ending !== undefined)
      }
      replica.read(key, { onCopy, refused: () => decided(false) }, true)
    }
    collectAll(keys, decide, done)
  }
}

function byNode(
  proposals: readonly Proposal[],
  nodesOf: (proposal: Proposal) => readonly NodeId[]
): [NodeId, Proposal[]][] {
  const nodes = new Set(proposals.flatMap(nodesOf))
  return [...nodes].map((node) => [
    node,
    proposals.filter((proposal) => nodesOf(proposal).includes(node))
  ])
}
