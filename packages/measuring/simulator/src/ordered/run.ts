// Runs one simulation with ordered objects: clients work while faults strike, the faults heal, and
// the Raft groups have to recover (aftermath.ts). Then the clients' history is checked for
// linearizability (history.ts).
//
// The eavesdropper checks Raft's safety from the nodes' messages, and tells `takeAim` when a fault
// would hurt most, as just after an election. Workloads run beside the clients, and check one
// feature each: bank.ts checks messages and webhooks, league.ts indexes, and signups.ts unique
// indexes. No group may shrink without a loss, and after the faults every group must serve and
// follow the placement.

import type { Millis } from '@halley/basics'
import { bareKey, type ClientResponse, isOrdered } from '@halley/model'
import { groupOf } from '@halley/node/cores'
import type { Violation } from '../check/story.ts'
import { FOUNDING_MS, type Plan } from '../plan/plan.ts'
import { beginWatching } from '../run/clients.ts'
import type { Faults, Recovery } from '../run/faults.ts'
import type { TraceEvent } from '../world/trace.ts'
import type { World } from '../world/world.ts'
import { Aftermath } from './aftermath.ts'
import { takeAim } from './aims.ts'
import { Bank } from './bank.ts'
import { type Call, itemsOf, OrderedClient, readCall } from './clients.ts'
import { Eavesdropper } from './eavesdropper.ts'
import { checkHistory, decisionsOf, revisionOf } from './history.ts'
import { LEAGUE_KEY, League } from './league.ts'
import { checkMargins } from './margins.ts'
import { isTick } from './programs.ts'
import { SIGNUPS_KEY, Signups } from './signups.ts'
import type { OrderedWay } from './ways.ts'

/** Faults last until the clients are done, or for this long. */
const FAULTS_MS = 20_000

/** Longer than a leader takes to step down without a majority. */
const NOTICING_MS = 2_500

/**
 * Returns the violations, and the mechanisms that the run has used (ways.ts).
 * @param world a world whose first nodes have just started
 */
export function runOrdered(plan: Plan, world: World, faults: Faults): [Violation[], OrderedWay[]] {
  const { agenda, trace } = world
  const history: Call[] = []
  // When an aim pauses a leader, it has new clients read every key there, to test for stale reads.
  const notice = takeAim(plan, world, faults, (node, thinkMs) => {
    for (const [at, { key }] of plan.keys.entries()) {
      const steps = [{ thinkMs, node, op: 'get', key, knowing: false } as const]
      new OrderedClient({ name: `r${at}@${agenda.now}`, steps }, plan, world, history).begin()
    }
  })
  const rolledBack = plan.faults.flatMap((step) =>
    step.do === 'restore' && step.unnoticed ? step.node : []
  )
  const eavesdropper = new Eavesdropper(notice, rolledBack)
  /** What each watcher saw last. */
  const shown = new Map<string, TraceEvent & { type: 'shown' }>()
  const batched = new Set<string>()
  trace.listen((event) => {
    if (event.type === 'invoking' && event.isBatched) batched.add(event.key)
    trace.events.push(event) // A trace with a listener keeps no events by itself.
    if (event.type === 'sent' && event.message.type === 'ordered')
      eavesdropper.hear(event.node, event.message.body, event.at)
    if (event.type !== 'shown') return
    const { watcher, at, response } = event
    // A state that a watcher is shown counts as a get that has lasted since its previous state.
    if (response.ok)
      history.push(readCall(watcher, event, shown.get(watcher)?.at ?? 0, at, response))
    shown.set(watcher, event)
  })
  agenda.run(FOUNDING_MS)

  trace.add('', { type: 'phase', name: 'safety' })
  const clients = plan.clients.map((client) => new OrderedClient(client, plan, world, history))
  for (const client of clients) client.begin()
  const hasKey = (wanted: string): boolean => plan.keys.some(({ key }) => bareKey(key) === wanted)
  const workloads = [
    ...(plan.world.node.destinations ? [new Bank(plan, world)] : []),
    ...(hasKey(LEAGUE_KEY) ? [new League(plan, world)] : []),
    ...(hasKey(SIGNUPS_KEY) ? [new Signups(plan, world)] : [])
  ]
  beginWatching(plan, world)
  const areDone = (): boolean => clients.every(({ isDone }) => isDone)
  // Run until the last fault has begun, then until the clients are done, and then until every
  // sleeping node is back.
  agenda.run(FOUNDING_MS + Math.max(0, ...plan.faults.map(({ atMs }) => atMs + 1)))
  agenda.run(FOUNDING_MS + FAULTS_MS, areDone)
  agenda.run(Number.POSITIVE_INFINITY, () => faults.isAwake)
  for (const client of clients) client.stop()
  for (const workload of workloads) workload.isOpen = false

  trace.add('', { type: 'phase', name: 'healed' })
  faults.end()
  // The checks wait a moment. A message that a fault has delayed still blocks its link. And a
  // leader needs a moment to notice that a member has lost its disk.
  agenda.run(
    Math.max(world.links.drainedAt, agenda.now + (faults.harms.length > 0 ? NOTICING_MS : 0))
  )
  agenda.run(Number.POSITIVE_INFINITY, areDone)
  const aftermath = new Aftermath(plan, world, faults, history, eavesdropper.changes)
  // The callback names a watcher that has not seen the last write. The last requests are those of
  // aftermath.ts, whose clients' names begin with `z`.
  const unwell = aftermath.run(() => {
    const at = plan.watchers.findIndex(({ node, key }, number) => {
      const last = history.findLast(
        ({ id, step }) => id.startsWith('z') && step.key === key
      )?.response
      const mustHaveSeenIt = isOrdered(key) && last?.ok && world.hosts.get(node)?.isUp
      return (
        mustHaveSeenIt &&
        (revisionOf(shown.get(`w${number}`)?.response) ?? 0) < (revisionOf(last) ?? 0)
      )
    })
    return at < 0 ? undefined : `w${at} has not seen the last write`
  })

  const afterwards =
    unwell.length > 0 ? unwell : workloads.flatMap((one) => one.check(aftermath.hasLostNothing))

  const recoveriesOf = (key: string): Recovery[] =>
    faults.recoveries.filter(
      ({ groups }) =>
        groups === 'all' || groups.includes(groupOf(key, plan.world.node.orderedGroups))
    )
  const violations = [
    ...checkHistory(plan, history, (key) => recoveriesOf(key)[0]?.at ?? Number.POSITIVE_INFINITY),
    ...eavesdropper.violations,
    ...checkMargins(plan, eavesdropper.changes, faults),
    ...checkFencing(plan, history, recoveriesOf),
    ...checkAvailable(plan, history),
    ...afterwards
  ]
  // The coverage marks that the history shows. `has` gives a mark if some ordered call passes `is`.
  const has = (is: (call: Call) => boolean | undefined, way: OrderedWay): OrderedWay[] =>
    history.some((call) => isOrdered(call.step.key) && is(call)) ? [way] : []
  const ways: OrderedWay[] = [
    ...eavesdropper.ways,
    ...workloads.flatMap(({ ways }) => [...ways]),
    ...has((call) => decisionsOf(call).length > 1, 'receipt'),
    ...has(
      ({ step, response }) => step.waitMs !== undefined && itemsOf(response) !== undefined,
      'later reply'
    ),
    ...has(({ response }) => itemsOf(response)?.some(isTick), 'tick'),
    ...has(({ step }) => batched.has(step.key), 'batch'),
    ...has(() => rolledBack.length > 0, 'rollback'),
    ...has(({ step }) => recoveriesOf(step.key).length > 0, 'recovery')
  ]
  return [violations, ways]
}

/**
 * Checks that the last write to a recovered group has a higher revision than any that clients saw
 * before the first recovery.
 */
function checkFencing(
  plan: Plan,
  history: readonly Call[],
  recoveriesOf: (key: string) => readonly Recovery[]
): Violation[] {
  return plan.keys.flatMap(({ key }) => {
    const recoveries = recoveriesOf(key)
    const [first] = recoveries
    // Groups that were created again write under a new name, so no old context matches.
    if (!isOrdered(key) || first === undefined || recoveries.some(({ groups }) => groups === 'all'))
      return []
    // `last` is the revision of the put with the tag 'last', which aftermath.ts sends to each key.
    const calls = history.filter(({ step }) => step.key === key)
    const last =
      revisionOf(
        calls.find(({ step, start }) => step.tag === 'last' && start > first.at)?.response
      ) ?? Number.POSITIVE_INFINITY
    const earlier = calls.find(
      ({ end, response }) => end < first.at && (revisionOf(response) ?? 0) >= last
    )
    const message = `revision ${last} follows a recovery, but ${earlier?.id} had seen ${revisionOf(earlier?.response)}`
    return earlier === undefined ? [] : [{ check: 'fencing', message }]
  })
}

/** By then the groups have been founded, and have grown to their size. */
const FORMED_MS: Millis = FOUNDING_MS + 4_000

/**
 * If one node or one link fails, and nothing else, all other nodes serve every request at its first
 * attempt.
 */
function checkAvailable(
  { faults, founders, world, nodes }: Plan,
  history: readonly Call[]
): Violation[] {
  const { links, disk, node } = world
  // The check is skipped in these cases:
  // - Messages or stores fail or stall at random.
  // - There are several faults.
  // - The fault strikes within 3 s of the first request, while the groups may still be forming.
  // - Snapshots are slow (`copiesSlowly`).
  // - There is a fault, and the groups have fewer than three members, or it hits several nodes.
  const trouble = links.loss + links.latency.slowChance + disk.storeFails + disk.storing.slowChance
  const [fault, ...others] = faults
  const firstRequestAt = history[0]?.start ?? 0
  const faultAt = FOUNDING_MS + (fault?.atMs ?? Number.POSITIVE_INFINITY)
  const isFormed = firstRequestAt + 3_000 < faultAt
  // A bank is so busy that a member may fall behind a short log. Its snapshot, in tiny pieces, then
  // takes longer than a request waits.
  const copiesSlowly =
    node.destinations !== undefined && node.logEntries <= 20 && node.pieceBytes <= 2_000
  if (trouble > 0 || others.length > 0 || !isFormed || copiesSlowly) return []
  const spared = nodes.filter((id) => fault === undefined || isSpared(id, fault))
  const survivesOneFailure = Math.min(founders, node.quorum.n) >= 3
  const hitsSeveralNodes = spared.length < nodes.length - 1
  if (fault !== undefined && (!survivesOneFailure || hitsSeveralNodes)) return []
  // A failure that names a group, such as NO_MAJORITY, says that the group did not serve.
  const isRefusal = (response: ClientResponse): boolean =>
    !response.ok && response.failure.details?.group !== undefined
  const call = history.find(
    ({ step, start, answers }) =>
      start > FORMED_MS &&
      spared.includes(step.node) &&
      answers.some(({ attempt, response }) => attempt === 0 && isRefusal(response))
  )
  const message = `${call?.step.node} refused ${call?.id}, although a majority was within its reach`
  return call === undefined ? [] : [{ check: 'available', message, at: call.start }]
}

/** Whether the node keeps running during the fault, and stays connected to the majority. */
function isSpared(id: string, fault: Plan['faults'][number]): boolean {
  switch (fault.do) {
    case 'crash':
    case 'stall':
    case 'full-disk':
      return fault.node !== id
    case 'partition':
      return !fault.from.includes(id)
    case 'cut': {
      // A single cut link spares both of its ends. Otherwise the smaller side is the one that is
      // cut off.
      const [few, many] = [fault.from, fault.to].sort((a, b) => a.length - b.length)
      return (few?.length === 1 && many?.length === 1) || !few?.includes(id)
    }
    default:
      return fault.do === 'flap'
  }
}
