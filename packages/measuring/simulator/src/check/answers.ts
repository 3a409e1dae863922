// Checks the answers to clients in a simulated run: each request gets exactly one, no request fails
// without a cause, and every value was written by a client. Values are recognised by their tags:
// each simulated put writes a unique text (tags.ts).

import { HEDGE_DECLINED, type Key, VALUE_BYTES } from '@halley/model'
import { isCalm, LEDGER, type Plan, quorumOf, refusesCopies } from '../plan/plan.ts'
import { lacksQuorum } from './homes.ts'
import {
  type Checker,
  endOf,
  type Operation,
  type Story,
  successOf,
  type Violation
} from './story.ts'
import { tagOf, tagsIn } from './tags.ts'
import { hasClockJump, nameOf } from './versions.ts'

/**
 * An answer may be this much later than the timeout, because the node's clock drifts and its disk
 * takes a moment.
 */
const SLACK_MS = 50

/** The timeout may last this much longer, as a factor, on a clock that runs slow. */
const SLOW_CLOCK = 1.01

/**
 * Each request is answered once, in time, and by an answer to the same operation, unless its node
 * crashed.
 */
export const answers: Checker = function* ({ byCall, endedAt }, plan) {
  const violation = (message: string, at: number): Violation => ({ check: 'answers', message, at })
  const allowed = plan.world.node.requestTimeoutMs * SLOW_CLOCK + SLACK_MS
  for (const { call, request, askedAt, answers, crashedAt, stalledMs } of byCall.values()) {
    const [first, second] = answers
    if (first?.response.ok === true && first.response.op !== request.op)
      yield violation(
        `call ${call} is a ${request.op} and was answered with a ${first.response.op}`,
        first.at
      )
    if (first?.response.ok === false && first.response.failure.code === HEDGE_DECLINED)
      yield violation(`call ${call} got a failure that only nodes may see`, first.at)
    if (second !== undefined)
      yield violation(`call ${call} was answered ${answers.length} times`, second.at)
    // A large write gets one timeout for each client, because it may first queue behind those of
    // the other clients.
    const isLarge = request.op === 'put' && (request.value?.length ?? 0) > VALUE_BYTES
    const deadline = askedAt + allowed * (isLarge ? plan.clients.length : 1) + stalledMs
    if (first === undefined) {
      if (crashedAt === undefined && deadline < endedAt)
        yield violation(`call ${call} was never answered`, askedAt)
    } else if (first.at > deadline) {
      yield violation(
        `call ${call} was answered after ${(first.at - askedAt).toFixed(0)} ms`,
        first.at
      )
    }
  }
}

/** Each tag that a node holds was written by a client, and to the same key. */
export const genuine: Checker = function* ({ operations, stores }) {
  const written = new Set<string>()
  for (const { request } of operations) {
    const tag = tagOf(request)
    if (tag !== undefined) written.add(`${request.key} ${tag}`)
  }
  const seen = new WeakSet()
  for (const { node, key, record, at } of stores) {
    for (const { state } of record.siblings) {
      if (seen.has(state)) continue
      seen.add(state)
      for (const tag of tagsIn(state)) {
        if (written.has(`${key} ${tag}`)) continue
        const message = `${node} holds ${tag} under ${key}, which no client wrote there`
        yield { check: 'genuine', message, at }
      }
    }
  }
}

/**
 * Errors that blame the network or the disk. All others come from an object's decision or from a
 * limit.
 */
const NETWORK_ERRORS: ReadonlySet<string> = new Set([
  'TIMEOUT',
  'NO_REPLICA',
  'READ_QUORUM_UNMET',
  'WRITE_QUORUM_UNMET',
  'STORAGE_FAILED',
  'CALLER_UNPROVEN'
])

/**
 * No request fails because of the network while nothing is wrong: neither in a calm run (one
 * without faults), nor after all faults have healed, in the final reads of the phase `last look`.
 */
export const available: Checker = function* (story, plan) {
  const calm = isCalm(plan)
  for (const operation of story.operations) {
    const { call, node, request, phase, askedAt, answers } = operation
    const [first] = answers
    if (first === undefined || first.response.ok) continue
    const isNothingWrong = phase === 'last look' || (calm && askedAt >= story.formedAt)
    const { code, details } = first.response.failure
    if (!isNothingWrong || !NETWORK_ERRORS.has(code)) continue
    if (details?.outcome === 'unknown' && mayBeUnknown(story, operation)) continue
    if (lacksQuorum(story, plan, request.key) || mayFailWith(code, operation, story, plan)) continue
    const message = `call ${call}, a ${request.op} of ${request.key} at ${node}, failed with ${code}, though nothing is wrong`
    yield { check: 'available', message, at: first.at }
  }
}

/** Whether the plan explains this error, although the key has enough nodes for its quorums. */
function mayFailWith(
  code: string,
  { request, phase }: Operation,
  story: Story,
  plan: Plan
): boolean {
  switch (code) {
    case 'WRITE_QUORUM_UNMET':
      return phase !== 'last look' && refusesCopies(plan)
    case 'READ_QUORUM_UNMET':
      return isAbsenceUnknown(story, plan) || mayBeUnserved(plan, request.key)
    case 'TIMEOUT':
      // The handler of the test object `reader` (world/programs.ts) asks for an absent object. Each
      // of its calls then tries N coordinators, and the gets that queue behind it may time out.
      return (
        isAbsenceUnknown(story, plan) &&
        plan.keys.some(({ key, program }) => key === request.key && program === 'reader')
      )
    default:
      return false
  }
}

/**
 * Whether too few nodes are left to say that an object does not exist. For that, R of the N default
 * homes have to answer. Dead nodes are still among the homes in a ring, and until the overlay
 * forgets them.
 */
function isAbsenceUnknown({ nodes, live }: Story, plan: Plan): boolean {
  const { n, r } = plan.world.node.quorum
  const gone = nodes.size - live.length
  return Math.min(n - gone, live.length) < r
}

/**
 * In an open network only homes may read copies. If the only home has a wrong clock, no node can
 * serve what depends on the time.
 */
function mayBeUnserved(plan: Plan, key: Key): boolean {
  const { isOpenNetwork } = plan.world.node
  return isOpenNetwork === true && quorumOf(plan, key).n === 1 && hasClockJump(plan)
}

/**
 * The outcome of a retry is unknown if another node has written the object, which any home may do
 * with a plain value. So only the ledger, the test object for retries (once.ts), needs a reason.
 */
function mayBeUnknown(story: Story, { request, call }: Operation): boolean {
  return request.key !== LEDGER || hadTwoCoordinators(story) || mayStayInDoubt(story, call)
}

/**
 * The ledger may have had two coordinators even in a calm run, because the members of a ring
 * disagree about coordinators while the ring forms.
 */
function hadTwoCoordinators({ operations, formedAt }: Story): boolean {
  const early = operations.filter(
    ({ request, askedAt }) => request.key === LEDGER && askedAt < formedAt
  )
  return new Set(early.flatMap((one) => successOf(one)?.coordinator ?? [])).size > 1
}

/**
 * Whether a retry may rightly fail with an unknown outcome, even after its coordinator has asked
 * the other nodes about earlier attempts (dht/request-path/src/request/receipts.ts). That is so if
 * two nodes have written the ledger, and it was written again during this attempt.
 */
function mayStayInDoubt(story: Story, call: number): boolean {
  const { stores, authors, byCall } = story
  const attempt = byCall.get(call) as Operation
  const writes = stores.filter(({ key, at }) => key === LEDGER && at <= endOf(attempt))
  const dots = writes.flatMap(({ record }) => record.siblings.map(({ dot }) => nameOf(LEDGER, dot)))
  if (new Set(dots.map((dot) => authors.get(dot))).size < 2) return false
  return writes.some(({ at }) => at > attempt.askedAt)
}
