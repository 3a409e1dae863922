// Runs one simulation with owned keys and dishonest nodes, and checks what docs/build/owned.md
// promises of the honest ones:
//
//   authentic   whatever they store or answer was signed by its author for that key, and is
//               permitted by the rules beside it
//   rollback    a copy never loses an entry, unless it gets a later one or new rules
//   kept        after the faults, they still have every acknowledged entry that one of them ever
//               stored, and a get of every home finds it
//   watched     after the faults, a watcher has been shown these entries too
//
// An owned key is a set of signed entries. Of those in one slot (author and name), the latest
// supersedes the others. One entry, the owner's rules, gives each author a standing: a member may
// write, a guest only what the rules' validator accepts, and a stranger nothing.
import {
  type ClientResponse,
  compareEntries,
  decodeEntries,
  type Key,
  type NodeId,
  type ObjectRecord,
  parseRules,
  type Rules,
  rulesOf,
  type SignedEntry,
  signedKey,
  slotOf,
  standingOf
} from '@halley/model'
import type { Violation } from '../check/story.ts'
import { FOUNDING_MS, type Plan } from '../plan/plan.ts'
import { beginWatching } from '../run/clients.ts'
import type { Faults } from '../run/faults.ts'
import type { TraceEvent } from '../world/trace.ts'
import { verdictOf } from '../world/users.ts'
import type { World } from '../world/world.ts'
import { OwnedClient, type Written } from './clients.ts'
import { liesOf } from './liar.ts'

/** Long enough for hints, anti-entropy and the dropping of leftovers. */
const HEALING_MS = 120_000
const LAST_LOOK_MS = 20_000

/** Entries that an honest node has stored or answered. */
interface Sighting {
  readonly node: NodeId
  readonly key: Key
  readonly at: number
  readonly how: 'stored' | 'answered' | 'shown'
  /** Undefined if they are malformed. */
  readonly entries: readonly SignedEntry[] | undefined
  /** The copy was dropped. */
  readonly forgotten?: true | undefined
}

/** @param world a world whose first nodes have just started */
export function runDishonest(plan: Plan, world: World, faults: Faults): Violation[] {
  const { agenda, trace } = world
  const written: Written[] = []
  agenda.run(FOUNDING_MS)

  trace.add('', { type: 'phase', name: 'safety' })
  const clients = plan.clients.map((client) => new OwnedClient(client, world, written))
  for (const client of clients) client.begin()
  beginWatching(plan, world)
  agenda.pass(HEALING_MS, () => clients.every(({ isDone }) => isDone))
  const isStuck = !clients.every(({ isDone }) => isDone)

  trace.add('', { type: 'phase', name: 'healed' })
  faults.end()
  agenda.pass(HEALING_MS)

  trace.add('', { type: 'phase', name: 'last look' })
  const lastLookAt = agenda.now
  const isHonest = (node: NodeId): boolean => liesOf(plan, node).length === 0
  const readers = plan.nodes.filter(isHonest)
  for (const { key } of plan.keys)
    for (const node of readers) world.ask(node, 'reader', { op: 'get', key, everyHome: true })
  agenda.pass(LAST_LOOK_MS)

  const sightings = sightingsIn(trace.events).filter(({ node }) => isHonest(node))
  /** Each node's last sighting of this kind. */
  const lastOf = (how: Sighting['how'], key: Key): Sighting[] => [
    ...new Map(
      sightings.filter((one) => one.how === how && one.key === key).map((one) => [one.node, one])
    ).values()
  ]
  function* checkKept({ key, entry }: Written): Iterable<Violation> {
    const isIn = ({ entries = [] }: Sighting): boolean => covers(entries, entry)
    const lacks = `lacks ${show(key, entry)}`
    if (!lastOf('stored', key).some(isIn))
      yield { check: 'kept', message: `every honest disk ${lacks}` }
    const lastGets = lastOf('answered', key).filter(({ at }) => at >= lastLookAt)
    for (const get of lastGets)
      if (!isIn(get)) yield { check: 'kept', message: `the last get at ${get.node} ${lacks}` }
    // Without R valid answers there is an error, and no state to judge.
    for (const shown of lastGets.length === readers.length ? lastOf('shown', key) : [])
      if (!isIn(shown)) yield { check: 'watched', message: `the watcher at ${shown.node} ${lacks}` }
  }
  return [
    ...(isStuck ? [{ check: 'answered', message: 'a request was never answered' }] : []),
    ...checkAuthentic(sightings, written),
    ...checkRollbacks(sightings),
    ...written.filter((one) => isDue(one, written, sightings)).flatMap((due) => [...checkKept(due)])
  ]
}

function sightingsIn(events: readonly TraceEvent[]): Sighting[] {
  const keys = new Map<string, Key>()
  return events.flatMap((event): Sighting[] => {
    const { node, at } = event
    if (event.type === 'asked') keys.set(`${node} ${event.call}`, event.request.key)
    if (event.type === 'stored' && (event.record !== undefined || event.forgotten)) {
      const { key, record, forgotten } = event
      return [
        { node, key, at, how: 'stored', entries: record ? entriesOf(key, record) : [], forgotten }
      ]
    }
    if ((event.type !== 'answered' && event.type !== 'shown') || !event.response.ok) return []
    const key = event.type === 'shown' ? event.key : (keys.get(`${node} ${event.call}`) as Key)
    return [{ node, key, at, how: event.type, entries: entriesIn(key, event.response) }]
  })
}

function entriesOf(
  key: Key,
  { siblings: [only, ...more] }: ObjectRecord
): SignedEntry[] | undefined {
  return only === undefined || more.length > 0 ? undefined : decodeEntries(key, only.state)
}

function entriesIn(key: Key, response: ClientResponse & { ok: true }): SignedEntry[] | undefined {
  const state =
    response.op === 'get'
      ? response.replies[0]?.value
      : 'value' in response
        ? response.value
        : undefined
  return state === undefined ? [] : decodeEntries(key, state)
}

function checkAuthentic(sightings: readonly Sighting[], written: readonly Written[]): Violation[] {
  const signed = new Set(written.map(({ key, entry }) => show(key, entry)))
  return sightings.flatMap(({ node, key, at, how, entries }) => {
    const rules = rulesOf(entries ?? [])
    const wrong = entries?.find(
      (entry) => !signed.has(show(key, entry)) || !permits(key, rules, entry)
    )
    if (entries !== undefined && wrong === undefined) return []
    const message = `${node} has ${how} ${wrong ? show(key, wrong) : 'a malformed record'}`
    return { check: 'authentic', at, message }
  })
}

/** The check `rollback`: compares each store with the same node's previous copy. */
function checkRollbacks(sightings: readonly Sighting[]): Violation[] {
  const copies = new Map<string, readonly SignedEntry[]>()
  return sightings.flatMap(({ node, key, at, how, entries = [], forgotten }) => {
    if (how !== 'stored') return []
    const before = forgotten ? [] : (copies.get(`${node} ${key}`) ?? [])
    copies.set(`${node} ${key}`, entries)
    const lost = before.find(
      (entry) => permits(key, rulesOf(entries), entry) && !covers(entries, entry)
    )
    return lost === undefined
      ? []
      : { check: 'rollback', at, message: `${node} has lost ${show(key, lost)}` }
  })
}

/**
 * Whether the entry has to survive. It need not if only liars stored it, or if some rules forbid it
 * or an entry that supersedes it.
 */
function isDue(
  { key, entry, isAcknowledged }: Written,
  written: readonly Written[],
  sightings: readonly Sighting[]
): boolean {
  const all = written.filter((other) => other.key === key).map((other) => other.entry)
  const rivals = all.filter((other) => covers([other], entry))
  const allRules = all.flatMap(({ kind, body }) =>
    kind === 'rules' ? (parseRules(body) ?? []) : []
  )
  const wasStored = sightings.some(
    (one) => one.how === 'stored' && one.key === key && covers(one.entries ?? [], entry)
  )
  return (
    isAcknowledged &&
    wasStored &&
    allRules.every((rules) => rivals.every((rival) => permits(key, rules, rival)))
  )
}

function permits(key: Key, rules: Rules, entry: SignedEntry): boolean {
  const standing = standingOf(signedKey(key), rules, entry)
  return standing === 'guest'
    ? !('refusal' in verdictOf(rules.validator as string, entry))
    : standing === 'member'
}

/** Whether the entries have this one, or one that supersedes it. */
function covers(entries: readonly SignedEntry[], entry: SignedEntry): boolean {
  return entries.some(
    (other) => slotOf(other) === slotOf(entry) && compareEntries(other, entry) >= 0
  )
}

function show(key: Key, { author, name, seq, kind, body }: SignedEntry): string {
  return `${key.split('/')[1]} ${author.replace(/A+$/, '')}/${name} ${seq} ${kind} ${body}`
}
