// Checks the answers to clients in a simulated run: each request gets exactly one, no request fails
// without a cause, and every value was written by a client. Values are recognised by their tags:
// each simulated put writes a unique text (tags.ts).

import { HEDGE_DECLINED, VALUE_BYTES } from '@halley/model'
import { isCalm, LEDGER, quorumOf, refusesCopies } from '../plan/plan.ts'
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

/**
 * Each request is answered once, in time, and by an answer to the same operation, unless its node
 * crashed.
 */
export const answers: Checker = function* ({ byCall, endedAt }, plan) {
  const violation = (message: string, at: number): Violation => ({ check: 'answers', message, at })
  const allowed = plan.world.node.requestTimeoutMs * 1.01 + SLACK_MS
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
    const by = askedAt + allowed * (isLarge ? plan.clients.length : 1) + stalledMs
    if (first === undefined) {
      if (crashedAt === undefined && by < endedAt)
        yield violation(`call ${call} was never answered`, askedAt)
    } else if (first.at > by) {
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
export const available: Checker = (story, plan) => {
  const calm = isCalm(plan)
  const { nodes, live, formedAt } = story
  const gone = nodes.size - live.length
  const early = story.operations.filter(
    ({ request, askedAt }) => request.key === LEDGER && askedAt < formedAt
  )
  // The ledger is the test object for retries (once.ts). It may have had two coordinators even in a
  // calm run, because the members of a ring disagree about coordinators while the ring forms.
  const hadTwoCoordinators =
    new Set(early.flatMap((one) => successOf(one)?.coordinator ?? [])).size > 1
  return story.operations.flatMap(
    ({ call, node, request, phase, askedAt, answers }): Violation[] => {
      const [first] = answers
      if (first === undefined || first.response.ok) return []
      if (phase !== 'last look' && (!calm || askedAt < formedAt)) return []
      const { code, details } = first.response.failure
      if (!NETWORK_ERRORS.has(code)) return []
      // The outcome of a retry is unknown if another node has written the object, which any home
      // may do with a plain value.
      if (details?.outcome === 'unknown' && (request.key !== LEDGER || hadTwoCoordinators))
        return []
      if (details?.outcome === 'unknown' && mayStayInDoubt(story, call)) return []
      if (lacksQuorum(story, plan, request.key)) return []
      if (code === 'WRITE_QUORUM_UNMET' && phase !== 'last look' && refusesCopies(plan)) return []
      // To say that an object does not exist, R of the N default homes have to answer. Dead nodes
      // are still among the homes in a ring, and until the overlay forgets them.
      const own = plan.world.node.quorum
      const isAbsenceUnknown = Math.min(own.n - gone, live.length) < own.r
      if (code === 'READ_QUORUM_UNMET' && isAbsenceUnknown) return []
      // The handler of the test object `reader` (world/programs.ts) asks for an absent object. Each
      // of its calls then tries N coordinators, and the gets that queue behind it may time out.
      const isReader = plan.keys.some(
        ({ key, program }) => key === request.key && program === 'reader'
      )
      if (code === 'TIMEOUT' && isAbsenceUnknown && isReader) return []
      // In an open network only homes may read copies. If the only home has a wrong clock, no node
      // can serve what depends on the time.
      const isUnserved =
        plan.world.node.isOpenNetwork && quorumOf(plan, request.key).n === 1 && hasClockJump(plan)
      if (code === 'READ_QUORUM_UNMET' && isUnserved) return []
      const message = `call ${call}, a ${request.op} of ${request.key} at ${node}, failed with ${code}, though nothing is wrong`
      return [{ check: 'available', message, at: first.at }]
    }
  )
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
