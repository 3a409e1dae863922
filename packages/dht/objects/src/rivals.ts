// Rivals: objects that were created under one key without knowing of each other, such as on both sides of a partition. Each has its own incarnation id
// (`born`). On an open network nobody can tell which is the real one and which a stranger's, so neither has any power over the other:
//
//   - Each has a `local` of its own.
//   - A refusal or an error of one applies only to its own versions. The event fails only if all rivals with a handler refuse or fail.
//   - An event's changes are written for each.
//
// A private cluster has no strangers, and so no rivals: such objects count as versions of one.
import {
  decodeBoxed,
  type EncodedValue,
  encodeValue,
  incarnationOf,
  NOT_THE_HANDLERS_FAULT,
  type PeerRules,
  type Sibling,
  sha256,
  unpackLocal
} from '@halley/model'
import type { Outcome } from './invocation.ts'

/** What the functions need of the facts of an event (step.ts). */
interface Versions {
  readonly live: readonly Sibling[]
  readonly options: Pick<PeerRules, 'isOpenNetwork'>
}

export function hasRivals({ live, options }: Versions): boolean {
  if (live.length < 2 || options.isOpenNetwork !== true) return false
  const [first, ...others] = live.filter(({ code }) => code !== undefined)
  return others.some(({ born }) => born !== first?.born)
}

/** A key for grouping versions by object: equal for the versions of one object, and different for its rivals. */
export function partyOf(facts: Versions, { born }: Sibling): string {
  return hasRivals(facts) ? born : ''
}

/**
 * The versions whose object has refused the event or has failed, if a rival may still take it. Otherwise none, and a refusal ends the event.
 *
 * @param outcomes those of the first few of `versions`
 */
export function overruled(
  facts: Versions,
  versions: readonly Sibling[],
  outcomes: readonly Outcome[]
): readonly Sibling[] {
  if (!hasRivals(facts) || outcomes.some((one) => !one.ok && NOT_THE_HANDLERS_FAULT.has(one.failure.code)))
    return []
  const isObjection = (outcome: Outcome | undefined): boolean =>
    outcome !== undefined && (!outcome.ok || outcome.decision === 'refuse')
  const objecting = new Set(versions.filter((_, at) => isObjection(outcomes[at])).map(({ born }) => born))
  if (versions.every(({ born }) => objecting.has(born))) return []
  return facts.live.filter(({ born }) => objecting.has(born))
}

/**
 * Sets the incarnation and the owning node of a version (`heir`) that replaces several. If these are rivals, it gets a new incarnation, and an owning node
 * only if they all have the same. Otherwise one rival would gain power over the result: a node that knows the incarnation may bypass the handlers
 * (dht/replication/src/replica/senders.ts), and so may the owning node.
 */
export function asHeirOf<Version extends Pick<Sibling, 'born' | 'owner'>>(
  heir: Version,
  versions: readonly Sibling[],
  { isOpenNetwork }: Versions['options']
): Version {
  const borns = [...new Set(versions.map(({ born }) => born))].sort()
  if (isOpenNetwork !== true || borns.length < 2) return heir
  const { owner: _, ...unowned } = heir
  const isOwned = versions.every(({ owner }) => owner === versions[0]?.owner)
  return { ...(isOwned ? heir : unowned), born: sha256(borns.join()).slice(0, heir.born.length) } as Version
}

// ── `local` ──
//
// A replica stores one `local` for a key. While there are rivals, that is a table: [MARK, { incarnation: its encoded local }].

const MARK = '\0 the local states of rivals'

/** The bytes that every encoded table begins with: those of an empty table, without its last byte. */
const TABLE_START = encodeValue([MARK, {}]).subarray(0, -1)

type Table = Readonly<Record<string, EncodedValue>>

function tableIn(local: EncodedValue | null): Table | undefined {
  if (local === null || Buffer.compare(local.subarray(0, TABLE_START.length), TABLE_START) !== 0)
    return undefined
  // A handler can make its own `local` begin with these bytes, so the content is checked.
  const [, table] = decodeBoxed(local, 'the local state', Number.POSITIVE_INFINITY) as [string, unknown]
  const entries = Object.entries(table ?? {}).filter(([, value]) => value instanceof Uint8Array)
  return Object.fromEntries(entries)
}

function encoded(table: Table): EncodedValue {
  return encodeValue([MARK, table], 'the local state', Number.POSITIVE_INFINITY)
}

/** `local` for an event: the object's own, or the table if there are rivals. What is stored may have the other form, if rivals have come or gone since. */
export function localFor(facts: Versions, packed: Uint8Array | null): EncodedValue | null {
  if (packed === null) return null
  const [born, { live }] = [incarnationOf(packed), facts]
  const stored = unpackLocal([born], packed)
  const table = tableIn(stored)
  if (table === undefined && !hasRivals(facts))
    return live.some((version) => version.born === born) ? stored : null
  const all = table ?? (stored === null ? {} : { [born]: stored })
  const own = Object.entries(all).filter(([name]) =>
    live.some((version) => version.born === name && version.code)
  )
  return hasRivals(facts) ? encoded(Object.fromEntries(own)) : (own.at(-1)?.[1] ?? null)
}

/** One rival's part of the table. */
export function partOf(local: EncodedValue | null, born: string): EncodedValue | null {
  return tableIn(local)?.[born] ?? null
}

/** The outcome of a rival's handler, with the whole table in the place of its part. */
export function withTable(outcome: Outcome, local: EncodedValue | null, born: string | null): Outcome {
  if (!outcome.ok) return outcome
  const table = tableIn(local) ?? {}
  if (born === null || !outcome.localChanged)
    return { ...outcome, local: encoded(table), localChanged: false }
  return { ...outcome, local: encoded({ ...table, [born]: outcome.local }) }
}
