// Rivals: objects that were created under one key without knowing of each other, such as on both
// sides of a partition. Each has its own incarnation id (`born`) and its own `local`. The key
// belongs to the one that its homes held first (model/record/seniority.ts), and the others are
// outranked:
//
//   - An outranked rival decides nothing, unless a pin or its owner's key selects it. It only adds
//     its response to a get, as a sibling.
//   - If the homes cannot tell which came first, each decides for its own versions. The event fails
//     only if all with a handler refuse or fail.
//
// A private cluster has no strangers, and so no rivals: such objects count as versions of one.
import {
  type Caller,
  claimOf,
  type Dot,
  decodeBoxed,
  demandedOwner,
  type EncodedValue,
  encodeValue,
  hasSeveralIncarnations,
  holderOf,
  incarnationOf,
  isTableOfRivals,
  NOT_THE_HANDLERS_FAULT,
  type ObjectRecord,
  outrankedIn,
  type PeerRules,
  parseStub,
  type Replaced,
  RIVALS_MARK,
  type Sibling,
  sameDot,
  sha256,
  unpackLocal
} from '@halley/model'
import type { Outcome } from '../handlers/invocation.ts'
import { deploys, pinOf, type TurnRequest } from '../turns/turn-request.ts'

/** What an event knows of the other objects under its key. */
export interface Rivalry {
  /** The incarnations that have no say in the event. */
  readonly outranked: ReadonlySet<string>
  /** The versions that the event neither sees nor supersedes. */
  readonly passedOver: readonly Sibling[]
  /**
   * Those of them that belong to the event's object, and only lack its new code
   * (current-versions.ts).
   */
  readonly replaced?: readonly Replaced[]
}

/** What the functions need of the facts of an event (step.ts). */
interface Versions {
  readonly live: readonly Sibling[]
  readonly rivalry?: Rivalry | undefined
  readonly options: Pick<PeerRules, 'isOpenNetwork'>
}

export type Selection = Omit<Versions, 'options'>

interface Event extends Pick<Versions, 'options'> {
  readonly request: TurnRequest
  readonly caller: Caller
}

/**
 * The live versions that an event sees. Outranked ones come first, because the last version stands
 * for the object.
 */
export function select(event: Event, record: ObjectRecord, alive: readonly Sibling[]): Selection {
  if (event.options.isOpenNetwork !== true || !hasSeveralIncarnations(record))
    return { live: alive }
  const [losers, isWanted] = [outrankedIn(record), wantedBy(event.request)]
  // `own` are the versions that decide the event, and `rivals` the outranked ones. A request that
  // names an object selects it as `own`, even from among the rivals, and sees only the rivals that
  // fit the name too.
  let own = alive.filter(({ born }) => !losers.has(born))
  let rivals = alive.filter(({ born }) => losers.has(born))
  if (isWanted !== undefined) {
    const wanted = (own.some(isWanted) ? own : rivals).filter(isWanted)
    if (wanted.length > 0) own = alive.filter((version) => isAmong(wanted, version))
    rivals = rivals.filter((version) => isWanted(version) && !own.includes(version))
  }
  // The key of a deleted or expired object is free, and the next object supersedes the rivals.
  if (own.length === 0) return { live: own }
  const live = [...rivals.filter((rival) => takesPart(event, rival, own)), ...own]
  const isForRival = own.some(({ born }) => losers.has(born))
  // A rival's write must keep even the object's tombstone, which outranks it.
  const passedOver = isForRival
    ? record.siblings.filter((version) => !isAmong(own, version))
    : alive.filter((version) => !live.includes(version))
  return { live, rivalry: { outranked: isForRival ? new Set() : losers, passedOver } }
}

/**
 * The test for the object that the request names: by a pin, by the owner that it demands, or by the
 * key that has signed it.
 */
function wantedBy(request: TurnRequest): ((version: Sibling) => boolean) | undefined {
  const [pin, owner, signer] = [pinOf(request), demandedOwner(request), claimOf(request)?.key]
  if ((pin ?? owner ?? signer) === undefined) return undefined
  return ({ code, ownership }) =>
    (pin === undefined || code?.hash === pin) &&
    (owner === undefined || ownership?.key === owner) &&
    (signer === undefined || (ownership !== undefined && holderOf(ownership) === signer))
}

function isAmong(versions: readonly Sibling[], { born }: Sibling): boolean {
  return versions.some((version) => version.born === born)
}

/**
 * Whether the version has the code and the owner of one of `own`, or is an instance like it. Other
 * code must not receive what a client sends, such as a password.
 */
export function isKin({ code, ownership }: Sibling, own: readonly Sibling[]): boolean {
  return own.some(
    (one) =>
      (one.code?.hash === code?.hash && one.ownership?.key === ownership?.key) ||
      (parseStub(code?.source) && parseStub(one.code?.source))
  )
}

/**
 * Whether an event for the object (`own`) sees an outranked rival. A write sees those that it may
 * merge or supersede.
 */
function takesPart({ request, caller }: Event, rival: Sibling, own: readonly Sibling[]): boolean {
  const isForeign = !isKin(rival, own)
  // An instance would make the key that of a class.
  if (isForeign && parseStub(rival.code?.source) !== undefined) return false
  const isGuarded = isForeign && rival.code !== undefined
  switch (request.op) {
    case 'put':
      return !deploys(request) && !isGuarded
    case 'delete':
      return request.force === true || !isGuarded
    case 'get':
      // With the capability of a waiting client, the rival could reply in the object's place.
      return (
        (request.mail ?? request.source) === undefined &&
        !(isForeign && caller.capability !== undefined)
      )
    default:
      return request.op === 'merge' || (request.op === 'call' && !isForeign)
  }
}

/** Whether the version takes part in deciding the event: it is not that of an outranked rival. */
export function hasSay(
  { rivalry }: Pick<Versions, 'rivalry'>,
  { born }: Pick<Sibling, 'born'>
): boolean {
  return rivalry === undefined || !rivalry.outranked.has(born)
}

/** The live versions that decide the event: all except those of outranked rivals. */
export function decidingVersions(facts: Versions): readonly Sibling[] {
  return facts.rivalry === undefined
    ? facts.live
    : facts.live.filter((version) => hasSay(facts, version))
}

/** Whether the event has to leave the version as it is. */
export function isPassedOver({ rivalry }: Pick<Versions, 'rivalry'>, dot: Dot): boolean {
  return rivalry?.passedOver.some((version) => sameDot(version.dot, dot)) === true
}

/** The live versions and those that the event passes over. The `local` of all of them is kept. */
export function present({ live, rivalry }: Selection): readonly Sibling[] {
  return rivalry === undefined ? live : [...rivalry.passedOver, ...live]
}

/** Whether the key has versions with code of more than one incarnation, on an open network. */
export function hasRivals(facts: Versions): boolean {
  const versions = present(facts)
  if (versions.length < 2 || facts.options.isOpenNetwork !== true) return false
  const [first, ...others] = versions.filter(({ code }) => code !== undefined)
  return others.some(({ born }) => born !== first?.born)
}

/**
 * A key for grouping versions by object: equal for the versions of one object, and different for
 * its rivals.
 */
export function objectIdOf(facts: Versions, { born }: Sibling): string {
  return hasRivals(facts) ? born : ''
}

/**
 * The versions whose refusal or error does not end the event: those of an outranked rival, and
 * those whose rival of equal rank may still accept it.
 *
 * @param outcomes those of the first few of `versions`
 */
export function ignoredRefusers(
  facts: Versions,
  versions: readonly Sibling[],
  outcomes: readonly Outcome[]
): readonly Sibling[] {
  if (facts.rivalry === undefined) return []
  const isObjection = (outcome: Outcome | undefined): boolean =>
    outcome !== undefined && (!outcome.ok || outcome.decision === 'refuse')
  const objecting = versions.filter((_, at) => isObjection(outcomes[at]))
  // An objection by a version that has a say is final once all such versions have objected, or if
  // the node itself has failed. Only then does it end the event.
  const isFinal =
    outcomes.some((one) => !one.ok && NOT_THE_HANDLERS_FAULT.has(one.failure.code)) ||
    versions.every((version) => !hasSay(facts, version) || isAmong(objecting, version))
  return facts.live.filter(
    (version) => isAmong(objecting, version) && !(isFinal && hasSay(facts, version))
  )
}

/**
 * Sets the incarnation and the owning node of a version that replaces several. Outranked rivals
 * pass on neither. The successor of equal rivals gets a new incarnation, and an owning node only if
 * they all have the same. Otherwise one rival would gain power over the result: a node that knows
 * the incarnation may bypass the handlers (dht/replication/src/replica/senders.ts), and so may the
 * owning node.
 *
 * @param successor has the incarnation and the owning node of the last of `replaced`
 */
export function withInheritedIdentity<Version extends Pick<Sibling, 'born' | 'owner'>>(
  successor: Version,
  replaced: readonly Sibling[],
  facts: Omit<Versions, 'live'>
): Version {
  const versions = replaced.filter((version) => hasSay(facts, version))
  const borns = [...new Set(versions.map(({ born }) => born))].sort()
  if (facts.options.isOpenNetwork !== true || borns.length < 2) return successor
  const { owner: _, ...unowned } = successor
  const isOwned = versions.every(({ owner }) => owner === versions[0]?.owner)
  return {
    ...(isOwned ? successor : unowned),
    born: sha256(borns.join()).slice(0, successor.born.length)
  } as Version
}

// ── `local` ──
//
// A replica stores one `local` for a key. While there are rivals, that is a table
// (model/src/stored/local-state.ts).

type Table = Readonly<Record<string, EncodedValue>>

function tableIn(local: EncodedValue | null): Table | undefined {
  if (local === null || !isTableOfRivals(local)) return undefined
  // A handler can make its own `local` begin with these bytes, so the content is checked.
  const [, table] = decodeBoxed(local, 'the local state', Number.POSITIVE_INFINITY) as [
    string,
    unknown
  ]
  const entries = Object.entries(table ?? {}).filter(([, value]) => value instanceof Uint8Array)
  return Object.fromEntries(entries)
}

function encoded(table: Table): EncodedValue {
  return encodeValue([RIVALS_MARK, table], 'the local state', Number.POSITIVE_INFINITY)
}

/**
 * `local` for an event: the object's own, or the table if there are rivals. What is stored may have
 * the other form, if rivals have come or gone since.
 */
export function localFor(facts: Versions, packed: Uint8Array | null): EncodedValue | null {
  if (packed === null) return null
  const [born, live] = [incarnationOf(packed), present(facts)]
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
export function withTable(
  outcome: Outcome,
  local: EncodedValue | null,
  born: string | null
): Outcome {
  if (!outcome.ok) return outcome
  const table = tableIn(local) ?? {}
  if (born === null || !outcome.localChanged)
    return { ...outcome, local: encoded(table), localChanged: false }
  return { ...outcome, local: encoded({ ...table, [born]: outcome.local }) }
}
