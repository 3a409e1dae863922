// Decides whether this node may drop its copy of a key. The key's homes are the N nodes that should
// store it. The copy may go only if every other home vouches for it: the home confirms that it
// durably knows all that the copy knows, *as a home*. A node that does not consider itself a home
// may be about to drop its own copy, and then two nodes would each rely on the other.
//
// A home that misses versions receives the copy, and is asked again. If it still does not vouch, it
// has pruned entries of the version vector that this copy still has. This node then merges that
// home's copy and prunes the same entries, so that the next attempt succeeds. On an open network
// the home may neither show its copy nor take this one. It then vouches if it knows all the copy's
// versions.
//
// On an open network, the former homes of an object that has lowered its N refuse outdated copies.
// So a home beyond the default N that refuses the copy need not vouch, if another home knows of
// later writes.
//
// All homes may refuse the copy as "late", because this node has not been a replica lately
// (replica/senders.ts). If the copy has the only trace of a write, its unknown versions are written
// again as a separate object under the same key (a rival): with new dots and another incarnation
// id. So they supersede nothing, and onMerge can merge them.
//
// A record that may be purged (replica/grace.ts) counts as no record. So a home that has dropped it
// already, or never had it, vouches.
//
// If a copy has to stay, as when a home is full, and is half as old as the grace time, this node
// merges the copy of a home that is ahead. This node thus learns of a deletion while the tombstone
// still exists.
//
// A record older than the grace time may belong to an object whose tombstone has been purged. All
// homes are asked what they know (survey.ts) before any of them is sent the copy. A witness is a
// home that should have the object, but knows none of the copy's versions.
//
//   no home knows it, two witnesses    The object was probably deleted: the copy is set aside for
//                                      the operator.
//   no home knows it, and homes that   No home is sent the copy, and it stays.
//   are down or silent could make two
//   no home knows it, too few          The copy is sent, as if it were recent.
//   some know it, others do not        A home without the record has either missed the write, and
//                                      will get it from the other homes, or has already purged a
//                                      tombstone. We cannot tell which, so it is sent nothing and
//                                      asked again later. This node merges the copy of a home that
//                                      is ahead or has diverged, so that its own does not outlive a
//                                      deletion that is being purged.
//   two have superseded all of it,     The homes do not show their copies, so this node cannot
//   on an open network                 merge them. It drops its copy instead, without waiting for
//                                      the other homes.
//
// A copy does not count as old if it became a leftover within the grace time, as when a long
// partition heals, or if this node may have acknowledged it alone (W = 1).
import {
  type CausalHistory,
  covers,
  includes,
  isEmptyRecord,
  type Key,
  knowsWritesOf,
  type NodeId,
  type ObjectRecord,
  sha256,
  type VersionVector
} from '@halley/model'
import { isAgeing } from '../replica/grace.ts'
import { isRefusedAsLate } from '../replica/senders.ts'
import { askVersions } from './queries.ts'
import { type HeldCopy, type SurveyInit, surveyHomes, WITNESSES } from './survey.ts'

export interface VouchingInit extends SurveyInit {
  readonly isOld: (record: ObjectRecord) => boolean
}

/**
 * A home's answer. `ahead`: it vouches, and the copy is outdated: the home knows of later writes,
 * or the copy is a tombstone that it has purged.
 */
export type Confirmation = 'no' | 'yes' | 'ahead'

/**
 * The result of asking all homes. `obsolete`: no home needs the copy, not even one that is down.
 * `unknown`: enough witnesses know none of its versions, so the object was probably deleted.
 */
type Verdict = Confirmation | 'obsolete' | 'unknown'

/**
 * `refused`: the home does not take the copy from this node. A vector: it refuses the copy as late,
 * and knows these writes.
 */
type Answer = Confirmation | 'refused' | VersionVector

/**
 * Which homes are sent the copy if they miss versions: all, only those that have a record of the
 * key, or none (it was just sent).
 */
type SendTo = 'all' | 'knowing' | 'none'

/**
 * Whether the home knows all versions of the record. It can then lack only what pruning has made it
 * forget: which older versions those supersede.
 */
function lacksOnlyPruned(known: CausalHistory, record: ObjectRecord): boolean {
  return record.siblings.every(({ dot }) => covers(known.context, dot))
}

/** Combines the homes' answers. A refusal is excused only if another home is ahead. */
function jointConfirmation(answers: readonly Answer[]): Confirmation {
  if (answers.includes('no')) return 'no'
  if (answers.includes('ahead')) return 'ahead'
  return answers.includes('refused') ? 'no' : 'yes'
}

export class Vouching {
  readonly #init: VouchingInit

  constructor(init: VouchingInit) {
    this.#init = init
  }

  /**
   * Tells whether all of the homes vouch for the record, and whether any of them is ahead.
   *
   * @param down how many more homes there are, which are down
   */
  askAll(
    homes: readonly NodeId[],
    down: number,
    copy: HeldCopy,
    done: (all: Verdict) => void
  ): void {
    const { record } = copy
    const { isOld, isPurgeable, options } = this.#init
    const askEach = (sendTo: SendTo): void => this.#askEach(homes, down, copy, sendTo, done)
    if (!isOld(record) || isPurgeable(record)) return askEach('all')
    surveyHomes(this.#init, { ...copy, homes }, ({ isKnown, superseding, witnesses, silent }) => {
      // The table at the top. A silent home, or one that is down, might be a witness.
      const mayBeDeleted = witnesses + silent + down >= WITNESSES
      if (options.isOpenNetwork && superseding >= WITNESSES) done('obsolete')
      else if (isKnown) askEach('knowing')
      else if (!mayBeDeleted) askEach('all')
      else done(silent === 0 && witnesses >= WITNESSES ? 'unknown' : 'no')
    })
  }

  /** Asks each home to vouch, and decides once all have answered. */
  #askEach(
    homes: readonly NodeId[],
    down: number,
    copy: HeldCopy,
    sendTo: SendTo,
    done: (all: Verdict) => void
  ): void {
    if (homes.length === 0) return done('yes')
    const { key, record } = copy
    const { options, wall } = this.#init
    const answers: Answer[] = []
    let ahead: NodeId | undefined
    const decide = (): void => {
      const hasToStay = down > 0 || answers.includes('no')
      // An ageing copy that has to stay learns from the home that is ahead, in case it was deleted.
      if (hasToStay && ahead !== undefined && isAgeing(record, options.graceMs, wall()))
        return this.#learnFrom(ahead, key, done, () => done('no'))
      // Only a refusal as late is an object: the version vector of that home.
      const late = answers.filter((one) => typeof one === 'object')
      const isLateForAll = late.length === homes.length + down
      if (isLateForAll) return this.#makeRival(key, record, late, done)
      done(late.length > 0 ? 'no' : jointConfirmation(answers))
    }
    for (const [rank, home] of homes.entries())
      this.#ask(home, copy, sendTo, (answer) => {
        // Only a home beyond the default N may refuse the copy without blocking the drop.
        const mustVouch = rank < this.#init.n
        answers.push(answer === 'refused' && mustVouch ? 'no' : answer)
        if (answer === 'ahead') ahead = home
        if (answers.length < homes.length) return
        decide()
      })
  }

  /**
   * Writes the versions that no home knows again, as a rival. A deletion cannot be a rival, so a
   * copy with only unknown tombstones stays as it is. A copy to which only ticks and merges have
   * added is outdated.
   */
  #makeRival(
    key: Key,
    record: ObjectRecord,
    known: readonly VersionVector[],
    answer: (all: Confirmation) => void
  ): void {
    const { replica, counts } = this.#init
    const unknown = record.siblings.filter(
      (version) => !known.some((context) => knowsWritesOf(context, version))
    )
    const done = (): void => answer('no')
    counts.add('copiesLate')
    if (unknown.length === 0) return answer('ahead')
    if (!unknown.some(({ kind }) => kind === 'value')) return done()
    const edits = unknown.map(({ dot: _, born, ...content }) => ({
      supersedes: [],
      content: { ...content, born: sha256(`late ${born}`).slice(0, born.length) }
    }))
    replica.write(key, { insteadOf: record, edits, local: null }, { stored: done, refused: done })
  }

  /**
   * Asks one home to vouch. If it lacks versions, it is sent the copy as far as `sendTo` allows,
   * and is then asked once more.
   */
  #ask(home: NodeId, copy: HeldCopy, sendTo: SendTo, done: (answer: Answer) => void): void {
    const { key, record } = copy
    const { remote, isPurgeable } = this.#init
    askVersions(this.#init, home, copy, (known) => {
      if (!known?.isHome) return done('no')
      const vouches = (): void => done(includes(record, known) ? 'yes' : 'ahead')
      const compare = (): void => {
        if (includes(known, record)) return vouches()
        if (isEmptyRecord(known) && isPurgeable(record)) return done('ahead')
        // The home has just stored the copy and still lacks something, so it has pruned its vector.
        if (sendTo === 'none') return this.#learnFrom(home, key, done, () => done('yes'))
        if (sendTo === 'knowing' && isEmptyRecord(known)) return done('no')
        remote.write(home, { key, record }, Number.POSITIVE_INFINITY, {
          stored: () => this.#ask(home, copy, 'none', done),
          failed: (failure) => {
            if (failure?.code === 'NOT_A_HOME' && lacksOnlyPruned(known, record)) vouches()
            else if (isRefusedAsLate(failure)) done(known.context)
            else done(failure?.code === 'NOT_A_HOME' ? 'refused' : 'no')
          }
        })
      }
      // A home that is merely ahead vouches at once. Merging its copy first would never end while a
      // timer of the object ticks between any two sweeps.
      const hasDiverged = !includes(record, known) && !includes(known, record)
      if (sendTo === 'knowing' && hasDiverged) this.#learnFrom(home, key, done, compare)
      else compare()
    })
  }

  /**
   * Merges the home's copy into the local one. The home does not vouch this time, because the local
   * copy changes.
   * @param instead is called in place of `done` if the read fails on an open network, whose homes
   *   show their copies only to each other
   */
  #learnFrom(
    home: NodeId,
    key: Key,
    done: (confirmation: Confirmation) => void,
    instead: () => void
  ): void {
    const { remote, replica } = this.#init
    const fail = (): void => done('no')
    remote.read(home, key, Number.POSITIVE_INFINITY, {
      onCopy: (record) => replica.write(key, { record }, { stored: fail, refused: fail }),
      failed: () => (this.#init.options.isOpenNetwork === true ? instead() : fail())
    })
  }
}
