// Checks, in the trace of a simulated run, that no acknowledged write is lost.
//
// Each simulated put writes a unique text, its tag (tags.ts). A put is safe if, at the end of the run, its tag can be read or a safe write has superseded
// it. A client cannot have meant to replace a version that it never saw, so only two kinds of writes may supersede a put:
//
// - a put or delete whose context (the versions that its client had seen) covers it;
// - a delete without a context that had not finished when the put began. An attempt that its retry has overtaken counts only if its
//   coordinator could not find the retry's receipt (once.ts).
//
// A put with a lifetime is also safe if a disk held it until it expired, by the clock of a node that may end lifetimes.
//
// A loss is excused if W (the write quorum) of the nodes that held the write have died or lost their copies. It is also excused if
// some have, and all other holders were away for longer than the grace time: such a copy looks like that of a deleted object.
import type { Dot, VersionVector } from '@halley/model'
import { type Plan, quorumOf } from '../plan/plan.ts'
import { COLLECTING } from '../world/programs.ts'
import { Holders } from './holders.ts'
import { missesReceipt, type Overtaken, overtaken } from './once.ts'
import { Absences } from './sleepers.ts'
import { type Checker, endOf, type Operation, type Story, successOf, type Violation } from './story.ts'
import { TagHistory, tagOf } from './tags.ts'
import { EVER_MS, forgetsWithin, knows, nameOf } from './versions.ts'

export const acknowledged: Checker = (story, plan) => {
  const safety = new WriteSafety(story, plan)
  const holders = new Holders(story)
  const absences = new Absences(story, plan)
  return story.operations.flatMap((operation): Violation[] => {
    const success = successOf(operation)
    const tag = tagOf(operation.request)
    if (success?.op !== 'put' || tag === undefined) return []
    const dot = success.dots.at(-1)
    const { key } = operation.request
    if (dot === undefined || safety.isSafe(operation, dot)) return []
    const lost = holders.lost(key, dot)
    if (lost.length >= quorumOf(plan, key).w) return []
    const others = [...story.nodes].filter((node) => !lost.includes(node) && holders.everHeld(node, key, dot))
    if (lost.length > 0 && others.length > 0 && others.every((node) => absences.wasAway(node))) return []
    const isHeld = safety.tags.isHeld(key, tag)
    const missing = isHeld ? 'cannot be read, though a disk has it' : 'is lost'
    const message = `${tag}, acknowledged by call ${operation.call} as ${nameOf(key, dot)}, ${missing}; lost holders: ${lost.join(' ') || 'none'}`
    return [{ check: 'acknowledged', message, at: operation.answers[0]?.at ?? operation.askedAt }]
  })
}

/** Finds out whether a write is safe: it can be read, or a safe write has superseded it. */
class WriteSafety {
  readonly tags: TagHistory
  readonly #story: Story
  readonly #plan: Plan
  readonly #overtaken: readonly Overtaken[]
  readonly #safe = new Map<string, boolean>()
  /** All operations of a key. Any of them may have superseded another one. */
  readonly #writes: ReadonlyMap<string, readonly Operation[]>

  constructor(story: Story, plan: Plan) {
    this.#story = story
    this.#plan = plan
    this.#overtaken = overtaken(story)
    this.tags = new TagHistory(story)
    this.#writes = Map.groupBy(story.operations, ({ request }) => request.key)
  }

  /** Whether the write can be read, has expired, or was superseded by a safe write. */
  isSafe(operation: Operation, dot: Dot): boolean {
    const { key } = operation.request
    const name = nameOf(key, dot)
    const known = this.#safe.get(name)
    if (known !== undefined) return known
    const tag = tagOf(operation.request) as string
    // A write only supersedes earlier ones, so the recursion ends. This entry guards against nodes that break the rule.
    this.#safe.set(name, false)
    const safe =
      this.tags.isReadable(key, tag) ||
      this.#hasLivedOut(operation, tag) ||
      (this.#writes.get(key) ?? []).some((by) => this.#supersedes(by, operation, dot))
    this.#safe.set(name, safe)
    return safe
  }

  /** Whether the write has a lifetime, and was held until that ended. */
  #hasLivedOut(write: Operation, tag: string): boolean {
    const { request } = write
    if (request.op !== 'put' || request.expiresAt === undefined) return false
    const { clocks, endedAt } = this.#story
    // A version that was superseded within a shared commit has reached no disk.
    const heldUntil = this.tags.heldUntil(request.key, tag) ?? endOf(write)
    return request.expiresAt <= clocks.latestTrusted(Math.min(heldUntil, endedAt))
  }

  #supersedes(by: Operation, write: Operation, dot: Dot): boolean {
    const { request } = by
    const { key } = write.request
    if (by === write) return false
    const tag = tagOf(write.request) as string
    // Two coordinators may have carried out the same put, as two versions. A client that has seen one of them has seen the put.
    const covers = (context: VersionVector): boolean =>
      knows(context, dot) || this.tags.dotsOf(key, tag).some((equal) => knows(context, equal))
    const program = this.#plan.keys.find((plan) => plan.key === key)?.program
    // The test object `once` (world/programs.ts) deletes itself when it is read.
    if (request.op === 'get') return program === 'once'
    if (request.op === 'delete') {
      const meant = request.context === undefined ? this.#mayFollow(by, write, dot) : covers(request.context)
      // If vectors drop entries, the tombstone may not cover the write any more.
      return meant && (this.tags.burialOf(key, dot) !== undefined || forgetsWithin(EVER_MS, this.#plan))
    }
    if (request.op !== 'put' || (program !== undefined && COLLECTING.has(program))) return false
    if (request.context === undefined || !covers(request.context)) return false
    if (program !== 'failing' && !this.tags.hadSeen(by.client, key, tag, by.askedAt)) return false
    // A version that was superseded within a shared commit has reached no disk, so only its answer names it.
    const success = successOf(by)
    const dots = [
      ...this.tags.dotsOf(key, tagOf(request) as string),
      ...(success?.op === 'put' ? success.dots : [])
    ]
    return dots.some((made) => this.isSafe(by, made))
  }

  // Whether the delete `by`, which has no context, may have run after the write. A failed delete may still take effect at any time. A successful one takes
  // effect before its answer, and only once: even if it reached two coordinators, only one of them had permission to write (permission.ts).
  #mayFollow(by: Operation, write: Operation, dot: Dot): boolean {
    const success = successOf(by)
    if (success === undefined || endOf(by) >= write.askedAt) return true
    const late = this.#overtaken.find(({ first }) => first.id === by.id)
    if (late === undefined || endOf(late.first) < write.askedAt) return false
    return missesReceipt(this.tags.burialOf(write.request.key, dot) ?? {}, success.context, this.#plan)
  }
}
