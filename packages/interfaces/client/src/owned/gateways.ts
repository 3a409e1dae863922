// Reads an owned key through several gateways (the nodes that the client talks to), for the option
// `gateways` of owned-keys.ts. A signature cannot show that a gateway withholds a later entry, but
// another gateway can. Each answer is verified by itself, and only then merged with the others, so
// a dishonest gateway cannot spoil those of honest ones.
//
// An owned key holds signed entries, one of which has the owner's rules. The rules give the author
// of each entry a role, its "standing". A `member` is the owner or a listed writer. A `guest` may
// write what the owner's validator accepts. A `stranger` may not write. `history.validator` is the
// number (`seq`) of the rules that last changed the validator.
import {
  latestEntries,
  rulesOf,
  type SignedEntry,
  type SignedRules,
  standingOf
} from '@halley/model/entries'
import { HalleyError } from '../errors.ts'
import { States } from '../states.ts'

/** An answer whose signatures and rules have been checked. */
export interface Verified {
  readonly entries: readonly SignedEntry[]
  readonly rules: SignedRules
  /** How many invalid entries of guests, or whole forged answers, were left out. */
  readonly forged: number
}

/** What one gateway shows, or why it shows nothing. */
export type Shown = Verified | Error

/**
 * If the first gateways have not answered after this many milliseconds, the others are asked as
 * well.
 */
const HEDGE_MS = 1_000

/**
 * Asks gateways until `needed` have answered.
 * @throws the error of a gateway, if too few are left
 */
export function readFrom<Gateway>(
  key: string,
  gateways: readonly Gateway[],
  needed: number,
  read: (gateway: Gateway, done: AbortSignal) => Promise<Verified>
): Promise<Verified> {
  const { promise, resolve, reject } = Promise.withResolvers<Verified>()
  const done = new AbortController()
  const shown: Shown[] = []
  const take = (one: Shown): void => {
    shown.push(one)
    const result = merged(key, shown, needed, gateways.length)
    if (result instanceof Error) reject(result)
    else if (result !== undefined) resolve(result)
    else if (one instanceof Error) ask(gateways.length)
  }
  const unasked = [...gateways]
  const ask = (count: number): void => {
    if (done.signal.aborted) return
    for (const gateway of unasked.splice(0, count)) read(gateway, done.signal).then(take, take)
  }
  const hedge = setTimeout(() => ask(gateways.length), HEDGE_MS)
  ask(needed)
  return promise.finally(() => {
    clearTimeout(hedge)
    done.abort()
  })
}

/**
 * Follows all gateways, and yields what they show together, or an error while fewer than `needed`
 * show anything.
 */
export function watchAt<Gateway>(
  key: string,
  gateways: readonly Gateway[],
  needed: number,
  watch: (gateway: Gateway, done: AbortSignal) => AsyncIterable<Shown>
): AsyncIterable<Shown> {
  const done = new AbortController()
  const states = new States<Shown>(() => done.abort())
  const shown = new Map<Gateway, Shown>()
  let last: string | undefined
  const take = (gateway: Gateway, one: Shown): void => {
    const result = merged(key, [...shown.set(gateway, one).values()], needed, gateways.length)
    if (result === undefined) return
    // Each gateway reports each change, and the reader needs it once.
    const text =
      result instanceof Error
        ? result.message
        : `${result.forged} ${result.entries.map(({ signature }) => signature)}`
    if (text !== last) states.show(result)
    last = text
  }
  let ended = 0
  const follow = async (gateway: Gateway): Promise<void> => {
    try {
      for await (const one of watch(gateway, done.signal)) take(gateway, one)
      // Only the caller's signal, or the end of the client, ends a watch without an error.
      states.end()
    } catch (error) {
      // The watch survives as many broken gateways as it can spare.
      if (++ended <= gateways.length - needed) return take(gateway, error as Error)
      states.end({ error })
      done.abort()
    }
  }
  for (const gateway of gateways) void follow(gateway)
  return states
}

/**
 * Merges what the gateways have shown. Undefined while it has to wait for those that have not
 * answered.
 *
 * The reader assumes that one of any `needed` gateways is honest. So a gateway that is caught
 * forging counts as having answered, but one that fails does not: it may be the honest one.
 */
function merged(
  key: string,
  shown: readonly Shown[],
  needed: number,
  total: number
): Shown | undefined {
  const errors = shown.filter((one) => one instanceof Error)
  const answers = shown.filter((one): one is Verified => !(one instanceof Error))
  const failures = errors.filter(
    (error) => !(error instanceof HalleyError && error.code === 'SIGNATURE_INVALID')
  )
  const forgeries = errors.length - failures.length
  if (answers.length > 0 && answers.length + forgeries >= needed)
    return union(key, answers, forgeries)
  // Some gateways have yet to answer, and enough are left to reach `needed`.
  if (shown.length < total && total - failures.length >= needed) return undefined
  const [failure = errors[0]] = failures
  if (!(failure instanceof HalleyError) || failures.length === 0) return failure
  return new HalleyError(
    failure.code,
    `fewer than ${needed} gateways answer: ${failure.message}`,
    failure.details
  )
}

/** Merges verified answers into the latest entries that the latest rules permit. */
function union(key: string, answers: readonly Verified[], forgeries: number): Verified {
  const rules = rulesOf(answers.flatMap(({ entries }) => entries))
  const permitted = answers.flatMap((answer) => {
    // A guest's entry counts only if its answer had the latest validator, and showed the author as
    // a guest too. The client cannot run the validator: only the key's homes (the nodes that store
    // it) do. An entry that they accepted under an earlier validator, or while its author was a
    // writer, may have been removed by now.
    const rulesSeq = answer.entries.find(({ kind }) => kind === 'rules')?.seq ?? 0
    const hasValidator = rulesSeq >= (rules.history?.validator ?? 0)
    return answer.entries.filter((entry) => {
      const standing = standingOf(key, rules, entry)
      if (standing !== 'guest') return standing === 'member'
      return hasValidator && standingOf(key, answer.rules, entry) === 'guest'
    })
  })
  const forged = answers.reduce((sum, answer) => sum + answer.forged, forgeries)
  return { entries: latestEntries(permitted), rules, forged }
}
