// Checks that simulated nodes send no more messages than their requests need, and are nearly silent
// while nothing is asked.
import { isGossip } from '@halley/node/cores'
import { isCalm, quorumOf, refusesCopies } from '../plan/plan.ts'
import { PROGRAMS } from '../world/programs.ts'
import type { Checker } from './story.ts'

/**
 * The most messages per request, on average over a run. A request may be handed to a few
 * coordinators. Each of them reads and writes at up to 20 nodes, and then there are repairs and
 * hints. Each of these is an RPC of two messages.
 */
const MESSAGES_PER_REQUEST = 100

/** Messages of repairs and retries that do not belong to a request. */
const BACKGROUND_MESSAGES = 1_000

/**
 * The last part of the healing phase, in which the network has to be quiet: all hints have been
 * delivered by then.
 */
const QUIET_MS = 30_000

/** The maximum number of messages that a quiet node sends per second, besides anti-entropy. */
const IDLE_RATE = 1

/** Milliseconds between two checks of a watched key. */
const WATCH_EVERY_MS = 5_000

/**
 * The maximum number of messages of one anti-entropy exchange without differences, and of the
 * checks that go with it: five RPCs.
 */
const MESSAGES_PER_EXCHANGE = 10

/**
 * The maximum number of probes of dead nodes in the quiet time, for each pair of a live and a dead
 * node.
 */
const PROBES_PER_DEAD_PEER = 0.4

export const traffic: Checker = function* (
  { events, byCall, nodes, gone, healedAt, endedAt },
  plan
) {
  const check = 'traffic'
  // `messages` counts the whole run, without pings and pongs. `idle` counts all messages of the
  // quiet time, and `probes` its pings to dead nodes. Gossip counts nowhere.
  let messages = 0
  let idle = 0
  let probes = 0
  for (const event of events) {
    if (event.type !== 'sent' || isGossip(event.message)) continue
    if (event.message.type !== 'ping' && event.message.type !== 'pong') messages++
    if (event.at < healedAt - QUIET_MS || event.at >= healedAt) continue
    idle++
    if (event.message.type === 'ping' && gone.has(event.to)) probes++
  }
  const n = Math.max(...plan.keys.map(({ key }) => quorumOf(plan, key).n))
  const live = nodes.size - gone.size
  const selectingKeys = plan.keys.filter(
    ({ program }) => program !== undefined && PROGRAMS[program]?.selectReplicas !== undefined
  )
  // Objects that choose their nodes renew a lease at each of them: one RPC.
  const leaseRate = (2 * selectingKeys.length * (live - 1)) / plan.world.node.selectEveryMs
  // A watched key is checked with one RPC for each home. After a write, each watcher causes a get
  // and notifications.
  const watchRate = (2 * n * plan.watchers.length) / WATCH_EVERY_MS
  const asked = byCall.size * (1 + plan.watchers.length)
  // In a run without faults, with N replicas: 2 messages for forwarding, 2 for permission to write,
  // 4N for a read that also asks the next nodes, 2N for a write, and 2N for repairs.
  const allowed =
    isCalm(plan) && !refusesCopies(plan)
      ? 200 + asked * (4 + 8 * n) + (leaseRate + watchRate) * endedAt
      : BACKGROUND_MESSAGES + asked * MESSAGES_PER_REQUEST
  if (messages > allowed)
    yield {
      check,
      message: `${messages} messages for ${byCall.size} requests; ${allowed.toFixed()} are allowed`
    }
  // A sole survivor has hints for all dead nodes, so it may probe each of them once. In a small
  // network, chance adds one or two probes.
  if (probes > Math.max(gone.size, 2 + PROBES_PER_DEAD_PEER * live * gone.size))
    yield {
      check,
      message: `${probes} probes of ${gone.size} nodes that are gone, in ${QUIET_MS} ms`
    }
  const rate = IDLE_RATE / 1_000 + MESSAGES_PER_EXCHANGE / plan.world.node.exchangeEveryMs
  const quiet = (live * rate + leaseRate + watchRate) * QUIET_MS
  if (idle > quiet)
    yield { check, message: `${idle} messages in ${QUIET_MS} ms in which nothing was asked` }
}
