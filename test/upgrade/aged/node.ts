// Runs the launcher HALLEY_LAUNCHER in a cluster whose time is skipped (calendar.ts). Sweeps and exchanges follow the monotonic clock, and their
// intervals have no flags. So this program replaces those two defaults as the bundle is loaded.
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import '../../force/wrong-clock.ts'

/** In place of ten minutes and ten seconds. */
const INTERVALS: Readonly<Record<string, number>> = { reclaimEveryMs: 10_000, exchangeEveryMs: 1_000 }
const DEFAULT = /\b(reclaimEveryMs|exchangeEveryMs): ?\d[\de_]*/g

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (!url.endsWith('.mjs')) return loaded
    const text = Buffer.from(loaded.source as string).toString()
    return { ...loaded, source: text.replace(DEFAULT, (_, name) => `${name}: ${INTERVALS[name]}`) }
  }
})
process.emit('SIGUSR2', 'SIGUSR2')
await import(pathToFileURL(process.env.HALLEY_LAUNCHER as string).href)
