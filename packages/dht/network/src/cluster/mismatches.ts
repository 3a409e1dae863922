// Tells the operator of peers whose cluster or settings differ from this node's. A refused peer
// keeps redialling, so each mismatch is reported only once for as long as it keeps recurring.
import { steadyMs } from '@halley/clock'
import type { ClusterClash, NodeId } from '../port.ts'
import type { MismatchKind, MismatchText } from './greeting.ts'

/** A cluster mismatch is reported again if it recurs after this long. */
const REPORT_AGAIN_MS = 600_000
/** The maximum number of mismatches that are remembered. Further ones are not reported. */
const MAX_MISMATCHES = 100

/** The mismatches that `refusals` lists. */
const REFUSALS: readonly MismatchKind[] = ['version', 'cluster']

export class Mismatches {
  readonly #onNew: (mismatch: ClusterClash) => void
  /** The recent mismatches by peer and kind, and when each last occurred. */
  readonly #recent = new Map<string, ClusterClash & { readonly at: number }>()

  constructor(onNew: (mismatch: ClusterClash) => void) {
    this.#onNew = onNew
  }

  report(peer: NodeId, clash: MismatchKind, text: MismatchText): ClusterClash {
    const mismatch = { peer, clash, ...text }
    const key = keyOf(peer, clash)
    this.#forgetOld()
    const isNew = !this.#recent.has(key)
    if (isNew && this.#recent.size >= MAX_MISMATCHES) return mismatch
    this.#recent.set(key, { ...mismatch, at: steadyMs() })
    if (isNew) this.#onNew(mismatch)
    return mismatch
  }

  /** Why peers were lately refused as too old or as nodes of another cluster. */
  refusals(): ClusterClash[] {
    this.#forgetOld()
    return [...this.#recent.values()].filter(({ clash }) => REFUSALS.includes(clash))
  }

  forgetRefusalsOf(peer: NodeId): void {
    for (const clash of REFUSALS) this.#recent.delete(keyOf(peer, clash))
  }

  #forgetOld(): void {
    const now = steadyMs()
    for (const [key, { at }] of this.#recent) {
      if (now - at > REPORT_AGAIN_MS) this.#recent.delete(key)
    }
  }
}

function keyOf(peer: NodeId, clash: MismatchKind): string {
  return `${peer} ${clash}`
}
