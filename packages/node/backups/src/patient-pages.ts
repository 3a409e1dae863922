// Keeps a long export from failing because a node is busy for a moment. A node that fails to answer
// for one page is asked for no further ones, and an export of a million keys has 4,000 pages. So
// each page is retried for a while before a node counts as silent.
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'

interface Page {
  readonly unread: readonly string[]
  readonly silent: readonly string[]
}

/** No further attempt begins after this time, because the client waits for the page. */
const PATIENCE_MS = 12_000
const FIRST_PAUSE_MS = 250

/**
 * Collects a page whose nodes have all answered the page before. It retries with backoff while a
 * node is silent. If only a copy could not be read, it retries just once, because the copy may be
 * damaged.
 */
export async function collectPatiently<P extends Page>(collect: () => Promise<P>): Promise<P> {
  const until = steadyMs() + PATIENCE_MS
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs *= 2) {
    const page = await collect()
    const mayImprove =
      page.silent.length > 0 || (page.unread.length > 0 && pauseMs === FIRST_PAUSE_MS)
    if (!mayImprove || steadyMs() + pauseMs > until) return page
    await setTimeout(pauseMs)
  }
}
