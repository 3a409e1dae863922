// Keeps this node's views of former homes (view.ts), from their opening until they no longer
// matter. A view is "doubtful", and may put keys in doubt, in two states:
//
//   outage   At least N of its homes are awaited, so a key may have lost all its copies.
//   wary     This node restarted less than ten minutes ago, and at least W of the homes are
//            missing. Those may have outlived this node, and acknowledged writes that no other home
//            has. Only the restart view, and views that were open at the stop, can be wary.
//
// The restart view has all homes from before the restart. They count as missing until they are seen
// again.
//
// Invariant: a view of this node's own is kept while it is open or doubtful, unless there are more
// than VIEWS of them.
import type { Millis } from '@halley/basics'
import { TRANSITION_MS, VIEW_MS } from '@halley/model'
import type { Word } from '../inheritance.ts'
import type { OutageContext } from './context.ts'
import { type NeighbourChange, type Neighbourhood, VIEW_NODES } from './neighbourhood.ts'
import { type StoredView, View } from './view.ts'

/** The limit on the views that this node has saved itself, and separately on inherited views. */
export const VIEWS = 64

export class Views {
  readonly #context: OutageContext
  readonly #neighbourhood: Neighbourhood
  #all: View[] = []
  /**
   * The restart view. It becomes an ordinary view when it is no longer wary, or a neighbour shows
   * that the network has kept running.
   */
  #restart: View | undefined
  #restartedAt: Millis = 0

  constructor(context: OutageContext, neighbourhood: Neighbourhood) {
    this.#context = context
    this.#neighbourhood = neighbourhood
  }

  get all(): readonly View[] {
    return this.#all
  }

  // ── the state of a view ──

  isDoubtful(view: View): boolean {
    return this.isOutage(view) || this.isWary(view)
  }

  isOutage(view: View): boolean {
    const { quorum, options } = this.#context
    const { awaited } = view
    if (awaited.length < quorum().n || this.ageOf(view) >= options.outageMs) return false
    return this.#neighbourhood.withoutVolatile(awaited).length > 0
  }

  isWary(view: View): boolean {
    if (view !== this.#restart && !view.wasInterrupted) return false
    return view.missing.size >= this.waryThreshold && this.#context.wall() < this.waryUntil(view)
  }

  /**
   * How many missing nodes cause a doubt after a restart: W, which is enough to have taken a write.
   * With R + W <= N it is N, because the operator has accepted that reads miss writes.
   */
  get waryThreshold(): number {
    const { n, r, w } = this.#context.quorum()
    return r + w > n ? w : n
  }

  /** When the view ceases to be wary at the latest, by the wall clock. */
  waryUntil({ at }: View): Millis {
    const { now, wall, options } = this.#context
    const sinceRestartMs = now() - this.#restartedAt
    return Math.min(wall() - sinceRestartMs + TRANSITION_MS, at + options.outageMs)
  }

  ageOf({ at }: View): Millis {
    return this.#context.wall() - at
  }

  // ── opening, updating and closing ──

  /** Adds a view of these former homes, or extends the latest view if it has only just begun. */
  open(homes: readonly Word[], closesAt: Millis, isComplete: boolean): void {
    const own = this.#all.filter((view) => !view.isInherited)
    const latest = own.at(-1)
    if (latest?.isOpen && latest !== this.#restart && this.ageOf(latest) < VIEW_MS.together)
      return latest.keepOpenUntil(closesAt)

    const fates = homes.map((word) => [word, 'stayed'] as const)
    this.#all.push(new View(this.#context.wall(), fates, { closesAt, isComplete }))
    if (own.length < VIEWS) return
    const evicted = own.find((view) => !this.isDoubtful(view)) ?? (own[0] as View)
    this.#all.splice(this.#all.indexOf(evicted), 1)
  }

  replaceInherited(inherited: readonly View[]): void {
    this.#all = [...this.#all.filter((view) => !view.isInherited), ...inherited]
  }

  updateFates(change: NeighbourChange): void {
    const { own, up } = change
    for (const view of this.#all) {
      // This node drops its copies while it hands over, so it must not count as a home that has
      // stayed.
      if (!up.has(own)) view.remove(own)
      view.markDepartures(change, this.#neighbourhood.handedOver)
      view.markReturns(up, this.#context.now())
    }
  }

  /**
   * A leaving node has handed over all its copies. Its notice may arrive before or after it has
   * gone.
   */
  markHandedOver(word: Word): void {
    this.#neighbourhood.handedOver.set(word, true)
    for (const view of this.#all) if (view.missing.has(word)) view.setFate(word, 'replaced')
  }

  /** Forgets the machines and the ids of the nodes that are neither homes nor in a view. */
  forgetUnusedNodes(): void {
    const homes = new Set(this.refreshHomes())
    this.#neighbourhood.forgetAllExcept(
      (word) => homes.has(word) || this.#all.some((view) => view.homes.has(word))
    )
  }

  /** Infinity if no view is open. */
  get nextCloseAt(): Millis {
    let next = Number.POSITIVE_INFINITY
    for (const { closesAt } of this.#all)
      if (closesAt !== undefined) next = Math.min(next, closesAt)
    return next
  }

  /** Closes the views whose time has come, unless this node is still catching up. */
  closeDue(now: Millis): void {
    const isCatchingUp = this.#context.isCatchingUp()
    // The next multiple of the interval, so that the views that stay open are checked together.
    const nextCheckAt = now + VIEW_MS.every - (now % VIEW_MS.every)
    const due = this.#all.filter(({ closesAt }) => closesAt !== undefined && closesAt <= now)
    for (const view of due) {
      // Under constant churn a node may never catch up, so an old view closes anyway.
      if (isCatchingUp && this.ageOf(view) < TRANSITION_MS) view.keepOpenUntil(nextCheckAt)
      else view.close()
    }
    this.#all = this.#all.filter((view) => view.isOpen || this.isDoubtful(view))
  }

  // ── restarts ──

  /**
   * The views to keep on disk. An interrupted view that is still wary is stored as open, so that it
   * is wary after another restart too.
   */
  get stored(): StoredView[] {
    return this.#all
      .filter((view) => this.#neighbourhood.withoutVolatile([...view.missing]).length > 0)
      .map((view) => ({
        at: view.at,
        isOpen: view.isOpen || (view !== this.#restart && this.isWary(view)),
        homes: [...view.homes],
        ...(view.spans && { spans: view.spans })
      }))
  }

  /** Loads the stored views, and adds the restart view. */
  restore(stored: readonly StoredView[], formerHomes: readonly Word[], closesAt: Millis): void {
    for (const { at, isOpen, homes, spans } of stored) {
      const traits = isOpen ? { spans, closesAt, wasInterrupted: true } : { spans }
      this.#all.push(new View(at, homes, traits))
    }
    const fates = formerHomes.map((word) => [word, 'missing'] as const)
    this.#restartedAt = this.#context.now()
    this.#restart = new View(this.#context.wall(), fates, { closesAt })
    this.#all.push(this.#restart)
  }

  get restart(): View | undefined {
    return this.#restart
  }

  /** Makes the restart view an ordinary one, which is never wary again. */
  endRestart(): void {
    this.#restart = undefined
  }

  endRestartUnlessWary(): void {
    if (this.#restart !== undefined && !this.isWary(this.#restart)) this.endRestart()
  }

  /**
   * Ends the restart if it is over. Returns the near homes that are up, and those that the restart
   * view still waits for.
   */
  refreshHomes(): Word[] {
    this.endRestartUnlessWary()
    const awaited = [...(this.#restart?.missing ?? [])]
    return [...this.#neighbourhood.near, ...awaited.slice(0, VIEW_NODES)]
  }
}
